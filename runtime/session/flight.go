package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// flight is the congestion control of one path: it limits the bytes in flight. Data that a slow link cannot move yet
// waits in a socket, the kernel, a router or the node. That data delays whatever is sent next, such as a message of
// another session or a PING that checks the path's health. The limit therefore follows the measured delay of frames. It
// allows the product of bandwidth and base delay, plus as much as can wait for Numbers.Standing ms, as LEDBAT does (RFC
// 6817). If no queue builds up, the limit grows to Numbers.MostFlight plus the growth of the send windows.
//
// A path keeps order, so one arrival confirms all earlier bytes. An arrival is proven by an answered PING, or by the
// peer's report that it has seen a chunk that was sent on no other path.
type flight struct {
	sentBytes    uint64 // total bytes sent
	clearedBytes uint64 // how many of those bytes have arrived or were given up as lost
	marks        []mark // oldest first
	limit        int    // limit on sentBytes - clearedBytes; 0: Numbers.FirstFlight
	fast         bool   // see probed
	steady       bool   // slow start is over: the delay exceeded its target, or a queue overflowed
	base         uint64 // base delay: the shortest recent round trip, in ms
	baseAt       uint64 // when base was measured, or the limit halved for that
	halved       bool   // the limit is halved to drain the queue, so that base can be measured again
	// parallel is set while the transport spreads large frames over several connections. See parallelRepair.
	parallel bool
	trying   bool // the transport is still testing whether more connections raise the rate

	roundTrip roundTrip // from sending a chunk to its acknowledgement
	stall     stall     // the last silence of the path, during which a host may have been paused
	jitter    jitter
	movedAt   uint64 // when an arrival last advanced clearedBytes
	heardAt   uint64 // when a large frame last came on the path, before the current one
	usedAt    uint64 // when a frame last arrived that had needed a good part of the limit
	confirmed uint64 // clearedBytes, without the bytes given up as lost

	ceiling      int // caps limit until ceilingUntil, after a queue on the path overflowed
	ceilingUntil uint64
}

// mark records a frame in flight. Once its last chunk is seen, all bytes up to the frame's end have arrived.
type mark struct {
	session, number uint64
	sentBytes       uint64 // flight.sentBytes, including this frame
	at              uint64 // when the frame was sent
	ahead           int    // bytes in flight at that time, including this frame; 0 marks a lazy frame
}

// lazy reports whether the frame had ACK-LATER. The peer may delay the acknowledgement of such a frame, so it cannot
// measure the path.
func (m *mark) lazy() bool { return m.ahead == 0 }

// smallFlight is how many bytes a session may have in flight regardless of the path's limit, so that a session with
// little traffic never waits for the others.
const smallFlight = 4 << 10

// While TCP repairs a loss, it holds back all later bytes, on each of the relay's two connections. With many bytes in
// flight, a lossy link is always repairing. That delay is not queueing, and sending less would not shorten it, so the
// limit allows for it.
const (
	repairFlight = 192 << 10 // bytes in flight from which the limit allows for repairs
	maxRepair    = 300       // ms
)

// parallelRepair is the extra delay, in ms, that the limit allows on a path with parallel connections. One of those is
// nearly always repairing a loss or opening its congestion window, which holds back the acknowledgement of all later
// frames. The transport limits each connection's queue itself, and small frames overtake the large ones that wait.
const parallelRepair = 600

func (f *flight) currentLimit(t *Table) int {
	limit := f.limitOrFirst(t)
	switch {
	case !f.halved:
		return limit
	case !f.slow(t):
		return limit / 2
	case t.now < f.baseAt+3*(f.base+t.numbers.SlowStanding): // no longer, because light sessions may keep it full
		return limit / 4 // half would still leave a queue
	}
	return limit
}

func (f *flight) limitOrFirst(t *Table) int {
	if f.limit == 0 {
		return t.numbers.FirstFlight
	}
	return f.limit
}

func (f *flight) inFlight() int { return int(f.sentBytes - f.clearedBytes) }

// admits reports whether the in-flight limit allows one more frame of session s on this path.
func (pt *path) admits(t *Table, s *Session) bool {
	if pt.relay != nil && pt.relay.loggingIn && s.unseenCost+s.unnumbered() >= smallFlight {
		return false
	}
	most := pt.flight.currentLimit(t)
	if pt.state == inDoubt || pt.hedging() && s.hedged() && s.use[1].open() {
		most = t.numbers.Frame // the relay carries the data too; keep the queue short for the PING
	}
	return pt.flight.inFlight() < most || pt.flight.exempts(t, s)
}

// exempts reports whether a session has so little to send that it need not wait for the others. On a slow path its
// backlog counts too, or the exempt bytes of a few busy lanes would fill the link.
func (f *flight) exempts(t *Table, s *Session) bool {
	// Without a mark, no acknowledgement would make room.
	if !f.slow(t) || len(f.marks) == 0 && s.unseenCost == 0 {
		return s.unseenCost < smallFlight
	}
	return s.unseenCost < smallFlight && s.unnumbered() < smallFlight
}

// unnumbered returns the bytes that have no chunk yet.
func (s *Session) unnumbered() int {
	if s.part == nil {
		return s.queueBytes
	}
	return s.queueBytes + s.part.Size - s.part.sent
}

// slow reports whether the path has not shown that it moves Numbers.LeastFlight bytes soon.
func (f *flight) slow(t *Table) bool { return f.limitOrFirst(t) < t.numbers.LeastFlight }

// addMark records that a frame with chunks up to number was sent on path pt, and reports whether the frame got a mark.
// Only the first and only copy of a chunk gets one. With two copies, an acknowledgement does not show which arrived, so
// addMark also drops the other paths' marks for these chunks.
func (s *Session) addMark(t *Table, pt *path, number uint64, lazy bool) bool {
	alone := true
	for i := range s.cursors {
		cur := &s.cursors[i]
		f := &cur.path.flight
		switch {
		case cur.path != pt:
			f.forget(s.id, number)
			alone = alone && cur.highest < number
		case number > cur.highest:
			cur.highest = number
		default:
			alone = false // a retransmission: the acknowledgement may be for the first copy
		}
	}
	switch f := &pt.flight; {
	case alone && lazy:
		f.marks = append(f.marks, mark{s.id, number, f.sentBytes, t.now, 0})
	case alone:
		f.marks = append(f.marks, mark{s.id, number, f.sentBytes, t.now, f.inFlight()})
	}
	return alone
}

// forget drops a session's marks up to number, because another path carries the same chunks or the stream has ended.
func (f *flight) forget(session, number uint64) {
	kept := f.marks[:0]
	for _, m := range f.marks {
		if m.session != session || m.number > number {
			kept = append(kept, m)
		}
	}
	f.marks = kept
}

// markAllLost gives up all bytes in flight as lost.
func (f *flight) markAllLost() {
	f.clearedBytes = f.sentBytes
	f.marks = f.marks[:0]
}

// overflowed halves the limit and caps its growth for Numbers.Rebase, after a queue on the path was full.
func (f *flight) overflowed(t *Table) {
	f.limit = max(f.currentLimit(t)/2, min(f.limitOrFirst(t), t.numbers.LeastFlight))
	f.steady = true
	f.ceiling = max(f.limit, t.numbers.MostFlight)
	f.ceilingUntil = t.now + t.numbers.Rebase
}

// confirmSeen records that the peer has seen a session's chunks up to number, and reports whether that confirmed a
// mark.
func (f *flight) confirmSeen(t *Table, s *Session, number uint64, relayed bool) bool {
	last := -1
	for i := range f.marks {
		if f.marks[i].session == s.id && f.marks[i].number <= number {
			last = i
		}
	}
	if last < 0 {
		return false
	}
	m := f.marks[last]
	f.marks = f.marks[:copy(f.marks, f.marks[last+1:])]
	if m.lazy() {
		f.confirmBytes(t, m.sentBytes, t.now)
		return true
	}
	f.roundTrip.add(max(t.now-m.at, 1))
	s.demandSendWindow(t, f.applyDelay(t, m, relayed))
	f.limit = min(f.limit, f.upperLimit(t, s.peer))
	return true
}

// applyDelay adjusts the limit to the delay of a frame that has arrived, leaving out the time for which a host was
// paused. It returns how many bytes the link needs in flight.
func (f *flight) applyDelay(t *Table, m mark, relayed bool) int {
	f.confirmBytes(t, m.sentBytes, m.at)
	took := max(t.now-m.at, 1)
	var repair uint64
	switch {
	case f.parallel:
		repair = parallelRepair
	case relayed && m.ahead >= repairFlight:
		// A repair takes a little more than one round trip.
		repair = min(3*f.base/2, maxRepair)
	}
	if relayed { // on a data channel, other peers' frames may cause the delay, and no budget limits their sum
		f.jitter.addSample(t, f.base, took, m.ahead)
	}
	if f.stall.delayed(m.at) {
		f.limit = f.stall.limit
		f.updateLimit(t, max(took-min(took, f.stall.length), f.base, 1), m.ahead, repair)
		f.limit = min(f.limit, f.stall.maxLimit())
	} else {
		most := f.mostAfterSample(t)
		f.updateLimit(t, took, m.ahead, repair)
		f.limit = min(f.limit, most)
	}
	// Twice the product of bandwidth and delay keeps the link full, and lets the rate double each round trip.
	return int(uint64(m.ahead) * (2*f.base + repair) / took)
}

// confirmBytes records that the first sentBytes bytes have arrived. sent is when the last of them was sent.
func (f *flight) confirmBytes(t *Table, sentBytes, sent uint64) {
	if sentBytes > f.clearedBytes {
		f.stall.arrived(t, f, sentBytes, sent)
		f.confirmed += sentBytes - f.clearedBytes
		f.clearedBytes = sentBytes
		f.movedAt = t.now
	}
}

// stuck reports whether the limit is filled by frames without marks, so that only a PING can confirm their arrival.
func (f *flight) stuck(t *Table) bool { return len(f.marks) == 0 && f.inFlight() >= f.currentLimit(t) }

// startIsFull reports whether the small limit of a slow start is used up.
func (f *flight) startIsFull(t *Table) bool {
	return !f.steady && f.slow(t) && f.inFlight() >= f.currentLimit(t)
}

// upperLimit returns the highest value that limit may have: Numbers.MostFlight plus the growth of the peer's send
// windows, or the ceiling if that is lower.
func (f *flight) upperLimit(t *Table, p *peer) int {
	most := t.numbers.MostFlight
	for _, s := range t.windows[sending].sessions {
		if s.peer == p {
			most += s.growth[sending].extra
		}
	}
	if t.now < f.ceilingUntil {
		return min(most, f.ceiling)
	}
	return most
}

// confirmByPing records the answer to a PING that was sent at time sent. It confirms the first sentBytes bytes.
func (f *flight) confirmByPing(t *Table, sentBytes, sent uint64) {
	if took := max(t.now-sent, 1); f.base == 0 || took < f.base {
		f.base = took
		f.baseAt = t.now
	}
	f.confirmBytes(t, sentBytes, sent)
}

func (f *flight) snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&f.sentBytes, &f.clearedBytes, &f.base, &f.baseAt} {
		c.Uint64(v)
	}
	snapshot.Slice(c, &f.marks, func(m *mark) {
		for _, v := range []*uint64{&m.session, &m.number, &m.sentBytes, &m.at} {
			c.Uint64(v)
		}
		c.Int(&m.ahead)
	})
	c.Int(&f.limit)
	c.Bool(&f.steady)
	c.Bool(&f.halved)
	if c.Since(9) {
		c.Int(&f.ceiling)
		c.Uint64(&f.ceilingUntil)
	}
	if c.Since(11) {
		for _, v := range []*uint64{&f.roundTrip.mean8, &f.roundTrip.deviation4, &f.movedAt, &f.confirmed} {
			c.Uint64(v)
		}
		f.stall.snapshot(c)
	}
	if c.Since(13) {
		c.Bool(&f.parallel)
		c.Bool(&f.trying)
	}
	if c.Since(15) {
		c.Bool(&f.fast)
		c.Uint64(&f.heardAt)
		c.Uint64(&f.usedAt)
		c.Uint64(&f.jitter.length)
		c.Uint64(&f.jitter.until)
		c.Uint64(&f.jitter.fastUntil)
	}
}
