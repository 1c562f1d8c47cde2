package session

import (
	"github.com/hyroute/hyroute/internal/congestion"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// flight counts the bytes in flight on one path, and gives the path's controller its samples (flow-control.md).
//
// A path keeps order, so one arrival confirms all earlier bytes. An arrival is proven by an answered PING, or by the
// peer's report that it has seen a chunk that was sent on no other path.
type flight struct {
	congestion.Controller
	sentBytes    uint64      // total bytes sent in frames with chunks or a PING
	clearedBytes uint64      // how many of those bytes have arrived or were given up as lost
	confirmed    uint64      // clearedBytes, without the bytes given up as lost
	since        uint64      // when the oldest bytes in flight were sent
	frames       []sentFrame // oldest first
	frameChanges snapshot.Sublist
	fast         bool // see probed
	parallel     bool // the transport spreads large frames over several connections
	trying       bool // the transport is still testing whether more connections raise the rate

	ackTime roundTrip // from sending a chunk to its acknowledgement
	movedAt uint64    // when an arrival last advanced clearedBytes

	queuedAt     uint64 // when the node last reported that frames wait for the peer's link
	ceiling      int    // caps the limit until ceilingUntil, after the node has reported a queue
	ceilingUntil uint64
}

// A sentFrame is the only copy of some chunks. Once the last is seen, all bytes up to the frame's end have arrived.
type sentFrame struct {
	congestion.Sample
	session, number uint64
	sentBytes       uint64 // flight.sentBytes, including this frame
}

// lazy reports whether the frame had ACK-LATER. The peer may delay the acknowledgement of such a frame, so it cannot
// measure the path.
func (m *sentFrame) lazy() bool { return m.Bytes == 0 }

// parallelRepair is the extra delay, in ms, that the limit allows on a path with parallel connections. One of those is
// nearly always repairing a loss or opening its congestion window, which holds back the acknowledgement of all later
// frames. The transport limits each connection's queue itself, and small frames overtake the large ones that wait.
const parallelRepair = 600

func (f *flight) limit(v *env) int { return f.Limit(&v.congestion) }
func (f *flight) inFlight() int    { return int(f.sentBytes - f.clearedBytes) }
func (f *flight) full(v *env) bool { return f.inFlight() >= f.limit(v) }

// crowdedFrames is more frames than a few quiet sessions and a whole limit of bulk data have in flight.
const crowdedFrames = 64

// crowded reports whether many small frames fill the limit. Quiet sessions must then wait too: hundreds of
// them would build a queue that outlasts the lease.
func (f *flight) crowded(v *env) bool {
	return len(f.frames) >= crowdedFrames && f.full(v)
}

// stuck reports whether the limit is filled by repeated chunks, so that only a PING can confirm their arrival.
func (f *flight) stuck(v *env) bool { return len(f.frames) == 0 && f.full(v) }

// awaitsRoom reports whether the limit holds back a link that has not shown to be slow. The usual delay of an
// acknowledgement would leave that link idle.
func (f *flight) awaitsRoom(v *env) bool {
	return len(f.frames) > 0 && f.full(v) && f.limit(v) >= v.numbers.FirstFlight
}

// sent counts a frame.
func (f *flight) sent(v *env, size int) {
	if f.inFlight() < congestion.SmallMessage { // nothing may ever confirm the bytes of the last PING
		f.since = v.now
	}
	f.sentBytes += uint64(size)
}

// timeFrame records that a frame with chunks up to number was sent on path pt, and reports whether its acknowledgement
// will confirm it. That holds only for the first and only copy of a chunk. With two copies, an acknowledgement does not
// show which arrived, so timeFrame also drops the other paths' records of these chunks.
func (tx *transmitter) timeFrame(v *env, pt *path, number uint64, lazy bool) bool {
	alone := true
	for i := range tx.cursors {
		cur := &tx.cursors[i]
		switch {
		case cur.path != pt:
			cur.path.flight.forget(tx.session.id, number)
			alone = alone && cur.highest < number
		case number > cur.highest:
			cur.highest = number
		default:
			alone = false // a retransmission: the acknowledgement may be for the first copy
		}
	}
	f := &pt.flight
	sample := congestion.Sample{At: v.now, Since: f.since}
	if !lazy {
		sample.Bytes = f.inFlight()
	}
	if alone {
		f.frames = append(f.frames, sentFrame{sample, tx.session.id, number, f.sentBytes})
	}
	return alone
}

// forget drops a session's frames up to number, because another path carries the same chunks or the stream has ended.
func (f *flight) forget(session, number uint64) {
	kept := f.frames[:0]
	for _, m := range f.frames {
		if m.session != session || m.number > number {
			kept = append(kept, m)
		} else {
			f.frameChanges.Remove(len(kept), len(kept)+1)
		}
	}
	f.frames = kept
}

// loseAll gives up all bytes in flight as lost.
func (f *flight) loseAll() {
	f.clearedBytes = f.sentBytes
	f.frames = f.frames[:0]
	f.frameChanges = snapshot.Sublist{}
}

// timedOut is loseAll for a session's timeout, unless all bytes are recent. The lanes of a path time out one after
// another, and each would otherwise put another whole limit in flight.
func (f *flight) timedOut(v *env) {
	if v.now >= f.since+v.numbers.MinRTO/2 {
		f.loseAll()
	}
}

// restart forgets the measurements, because one end has a new socket, and may be on another network.
func (f *flight) restart() {
	f.loseAll()
	f.Controller = congestion.Controller{Base: f.Base} // the next round trips may wait behind repeated chunks
}

// overflowed halves the limit and caps its growth for Numbers.Rebase, after the node's buffer was full.
func (f *flight) overflowed(v *env) {
	f.SetLimit(&v.congestion, max(f.limit(v)/2, min(f.limit(v), v.numbers.LeastFlight)))
	f.ceiling = max(f.limit(v), v.numbers.MostFlight)
	f.ceilingUntil = v.now + v.numbers.Rebase
}

// queued lowers the limit by one frame, which the node has reported as surplus. Unlike a delay, that report cannot be
// due to others' traffic, a stall or a longer route.
func (f *flight) queued(v *env) {
	f.SetLimit(&v.congestion, min(f.limit(v), f.inFlight())-f.frameSize(v))
	f.LateRounds = 0
	f.queuedAt = v.now
	f.ceiling = f.limit(v)
	f.ceilingUntil = v.now + f.RoundTrip() + v.numbers.SlowStanding
}

func (f *flight) setParallel(parallel, trying bool) {
	f.parallel = parallel
	f.trying = trying
}

// probed records that a data channel answered a large PING after took ms. If that was soon, the channel's delays are
// due to losses and stalls, and its limit never falls below Numbers.LeastFlight.
func (f *flight) probed(v *env, took uint64) {
	f.fast = f.fast || took <= f.Base+v.numbers.Lease/2
	if !f.fast {
		f.SetLimit(&v.congestion, min(f.limit(v), v.numbers.Probe/2))
	}
}

// confirmSeen records that the peer has seen a session's chunks up to number, and reports whether that confirmed a
// frame on this path.
func (pt *path) confirmSeen(v *env, s *Session, number uint64) bool {
	f := &pt.flight
	relayed := pt.relay != nil
	last := -1
	for i := range f.frames {
		if f.frames[i].session == s.id && f.frames[i].number <= number {
			last = i
		}
	}
	if last < 0 {
		return false
	}
	m := f.frames[last]
	f.frameChanges.Remove(0, last+1)
	f.frames = f.frames[:copy(f.frames, f.frames[last+1:])]
	f.confirmBytes(v, m.sentBytes, m.At)
	if m.lazy() {
		return true
	}
	took := max(v.now-m.At, 1)
	f.ackTime.add(took)
	if relayed && len(pt.pings) == 0 { // after a timeout, an earlier acknowledgement may have been lost
		pt.addRoundTrip(took)
	}
	s.demandSendWindow(v, f.applySample(v, m.Sample, relayed))
	f.bound(v, s.peer)
	return true
}

// applySample adjusts the limit, and returns how many bytes the link needs in flight.
func (f *flight) applySample(v *env, sample congestion.Sample, relayed bool) int {
	var transport uint64
	if f.parallel {
		transport = parallelRepair
	} else if relayed { // on a data channel, such a queue would outlast the lease
		transport = f.TCPDelay(&v.congestion, v.now, sample)
	}
	f.Confirmed(&v.congestion, v.now, sample, transport)
	// Twice the product of bandwidth and delay keeps the link full, and lets the rate double each round trip.
	needed := uint64(sample.Bytes) * (2*f.RoundTrip() + transport) / max(v.now-sample.At, 1)
	return int(min(needed, congestion.MaxLimit))
}

// confirmBytes records that the first sentBytes bytes have arrived. sent is when the last of them was sent.
func (f *flight) confirmBytes(v *env, sentBytes, sent uint64) {
	if sentBytes > f.clearedBytes {
		f.confirmed += sentBytes - f.clearedBytes
		f.clearedBytes = sentBytes
		f.movedAt = v.now
		f.since = sent
	}
	if len(f.frames) > 0 {
		f.since = max(f.since, f.frames[0].At)
	}
}

// bound keeps the limit below Numbers.MostFlight plus the growth of the peer's send windows, and below the ceiling.
func (f *flight) bound(v *env, p *peer) {
	most := v.numbers.MostFlight + v.windows[sending].grownWith(p)
	if v.now < f.ceilingUntil {
		most = min(most, f.ceiling)
	}
	limit := min(f.limit(v), most)
	if f.fast {
		limit = max(limit, v.numbers.LeastFlight)
	}
	f.SetLimit(&v.congestion, limit)
}

// frameSize returns the size limit of a frame. Eight fill the limit, so that a slow link shows itself early. A data
// channel that has shown its speed gets larger ones, which cost a browser less, and can take parallel connections.
func (f *flight) frameSize(v *env) int {
	size := f.limit(v)/8 + 2*chunkCost
	if f.fast {
		size = max(f.limit(v)/2-v.numbers.FirstFlight, v.numbers.Frame/2+2*chunkCost)
	}
	return min(max(size, v.numbers.SlowFrame), v.numbers.LargeFrame)
}

func (f *flight) snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&f.sentBytes, &f.clearedBytes, &f.Base, &f.RoundAt} {
		c.Uint64(v)
	}
	snapshot.LongSlice(c, &f.frameChanges, &f.frames, func(m *sentFrame) {
		for _, v := range []*uint64{&m.session, &m.number, &m.sentBytes, &m.At} {
			c.Uint64(v)
		}
		c.Int(&m.Bytes)
		if c.Since(16) {
			c.Uint64(&m.Since)
		}
	})
	c.Int(&f.Measured)
	skipBefore16(c, 2)
	if c.Since(9) {
		c.Int(&f.ceiling)
		c.Uint64(&f.ceilingUntil)
	}
	if c.Since(11) {
		for _, v := range []*uint64{&f.ackTime.mean8, &f.ackTime.deviation4, &f.movedAt, &f.confirmed} {
			c.Uint64(v)
		}
		skipBefore16(c, 6)
	}
	if c.Since(13) {
		c.Bool(&f.parallel)
		c.Bool(&f.trying)
	}
	if c.Since(15) {
		c.Bool(&f.fast)
		c.Uint64(&f.HeardAt)
		skipBefore16(c, 4)
	}
	if c.Since(16) {
		for _, v := range []*uint64{
			&f.since, &f.queuedAt, &f.Foreign, &f.Standing, &f.BusyFrom, &f.BusyUpTo, &f.SilentFrom, &f.SilentUpTo,
		} {
			c.Uint64(v)
		}
		c.Int(&f.LateRounds)
	}
}

// skipBefore16 reads past so many numbers, in a snapshot whose controller had other state. stored(0.6.0)
func skipBefore16(c *snapshot.Codec, count int) {
	for ; count > 0 && !c.Since(16); count-- {
		c.Uint64(new(uint64))
	}
}
