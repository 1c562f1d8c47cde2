package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// Times in ms.
const (
	minAckWait = 50 // least wait for an acknowledgement; longer than a healthy host's garbage collection pauses
	stallGrace = 10 // time to read what arrived while this side was not running
	// busyWait limits the extra wait for a lazy frame's acknowledgement, each time that something suggests a busy
	// processor rather than a dead channel. Hedging would add to the load that delays the acknowledgements, in all of a
	// room's members at once.
	busyWait = 400
)

// hedge is the state of hedging: sending on the relay too while an acknowledgement on a good data channel is late
// (session.md 4.2), like the probe timeout of RFC 9002. The channel stays good and preferred, so a false alarm costs
// only a few repeated chunks.
type hedge struct {
	since     uint64 // when hedging began; 0: not hedging
	backoff   uint64 // hedges since the last round-trip sample; each doubles the wait
	notBefore uint64 // end of the grace period after a stall of this side
	reminded  uint64 // when a PING last asked for the acknowledgement of a frame with ACK-LATER
	heard     uint64 // when the channel last brought chunks
}

// lateness is the kind of frame whose acknowledgement is late.
type lateness uint8

const (
	lateAwaited  lateness = iota // a frame without ACK-LATER
	lateLazy                     // ACK-LATER: send a PING before hedging, as a hidden tab answers that at once
	lateReminded                 // ACK-LATER, and that PING has been sent
)

// roundTrip estimates the time from sending a chunk to its acknowledgement, as in RFC 6298. The round trips of PINGs
// are not used, because they include stalls, and an estimate raised by one stall would hide the next.
type roundTrip struct {
	mean8, deviation4 uint64 // in fixed point: mean × 8 and deviation × 4; mean8 is 0 before the first sample
}

func (r *roundTrip) add(took uint64) {
	if r.mean8 == 0 {
		r.mean8 = 8 * took
		r.deviation4 = 2 * took
		return
	}
	mean := r.mean8 / 8
	r.deviation4 = r.deviation4 - r.deviation4/4 + max(took, mean) - min(took, mean)
	r.mean8 = r.mean8 - mean + took
}

func (pt *path) hedging() bool { return pt.channel != nil && pt.channel.hedge.since != 0 }

// mayHedge reports whether the channel is good and not hedging yet, and a relay is open.
func (c *channelPath) mayHedge() bool {
	return c.path.state == good && !c.path.hedging() && c.path.peer.liveRelays() > 0
}

// ackWait returns how long a frame of the given size may go without an acknowledgement.
func (c *channelPath) ackWait(v *env, size int) uint64 {
	f := &c.path.flight
	wait := 3 * c.path.srtt
	if r := f.ackTime; r.mean8 != 0 {
		wait = max(r.mean8/4, r.mean8/8+r.deviation4)
	}
	// The samples may come from small frames. A large one also needs time to leave, on a link that may be several times
	// slower than the limit in flight assumes.
	transfer := 3 * uint64(min(size, v.numbers.LargeFrame)) * (f.Base + f.Queue(&v.congestion)) / uint64(f.limit(v))
	return (max(wait, minAckWait) + v.numbers.AckDelay + transfer) << min(c.hedge.backoff, 8)
}

// lateAt returns when the first frame that only this channel carries becomes late, or 0 for never.
func (c *channelPath) lateAt(v *env) (at uint64, kind lateness) {
	if !c.mayHedge() {
		return 0, kind
	}
	f := &c.path.flight
	for i := range f.frames {
		m := &f.frames[i]
		if m.sentBytes <= f.clearedBytes || m.lazy() && kind == lateLazy {
			continue
		}
		since := max(m.At, f.movedAt)
		wait := c.ackWait(v, int(m.sentBytes-f.clearedBytes))
		if m.lazy() && c.hedge.reminded <= m.At {
			at = max(since+wait+maxAckLater, c.hedge.notBefore)
			kind = lateLazy
			continue
		}
		next := lateAwaited
		if m.lazy() {
			next = lateReminded
			since = max(since, c.hedge.reminded)
			if c.hedge.heard > m.At+wait {
				wait += busyWait
			}
		}
		if due := max(since+wait, c.hedge.notBefore); kind != lateLazy || due <= at {
			return due, next
		}
		break
	}
	return at, kind
}

// checkLate starts hedging if an acknowledgement is late.
func (c *channelPath) checkLate(v *env) {
	switch at, kind := c.lateAt(v); {
	case at == 0 || v.now < at:
	case v.now > at+stallGrace && at != c.hedge.notBefore:
		c.hedge.notBefore = v.now + stallGrace // this side ran late, and the acknowledgement may be waiting to be read
		if kind != lateAwaited {
			c.hedge.notBefore += min(8*(v.now-at), busyWait)
		}
	case kind == lateLazy:
		c.hedge.reminded = v.now
		c.askNow()
	default:
		// Retransmitted chunks give no samples, so only a longer wait can detect a longer round trip (Karn's
		// algorithm). If PINGs pass and payload does not, the wait grows until the retransmission timeout comes first.
		c.hedge.backoff++
		c.startHedge(v)
	}
}

func (c *channelPath) startHedge(v *env) {
	c.hedge.since = v.now
	c.askNow()
}

func (c *channelPath) chunksHeard(v *env) { c.hedge.heard = v.now }

// frameConfirmed ends the backoff, because the round trip has a new sample.
func (c *channelPath) frameConfirmed() { c.hedge.backoff = 0 }

// arrivedBy notes the path of a frame whose chunks end at number last.
func (tx *transmitter) arrivedBy(v *env, pt *path, last uint64) {
	if pt.channel != nil {
		tx.lastRelay = nil
		pt.channel.chunksHeard(v)
		return
	}
	seen := tx.session.in.rseen
	// The relay overtook the channel, so the peer is hedging. A reply should not have to wait for a timeout of its own.
	overtook := tx.lastRelay == nil && seen > 0 && last > seen
	if d := tx.use[0]; overtook && d != nil && d.channel != nil && d.channel.mayHedge() {
		d.channel.startHedge(v)
	}
	tx.lastRelay = pt
}

// hedged reports whether the session uses a relay beside a good channel.
func (l *pathList) hedged() bool { return l[1] != nil && l[0] != nil && l[0].hedging() }

func (h *hedge) snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&h.since, &h.backoff, &h.notBefore} {
		c.Uint64(v)
	}
	if c.Since(12) {
		c.Uint64(&h.reminded)
		c.Uint64(&h.heard)
	}
}
