package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// stall records the last silence of a path that had data in flight. A slow link confirms its frames one by one. If
// several are confirmed at once after a silence, one of the hosts was paused, and that part of the delay is not
// queueing. Counting the pause as queueing would shrink the in-flight limit of an overloaded host to the minimum.
type stall struct {
	length, end uint64 // duration and end of the silence, in ms
	confirmed   uint64 // flight.confirmed before the stall
	limit       int    // the in-flight limit before the stall
	burst       bool   // several frames were confirmed when the stall ended
	again       bool   // another stall with a burst came just before this one
}

// arrived records that a frame sent at time sent confirms the first sentBytes bytes, and detects a stall before it.
func (s *stall) arrived(t *Table, f *flight, sentBytes, sent uint64) {
	n := &t.numbers
	// Until the base delay is known, a link with a long delay looks like a stall.
	since := max(f.movedAt, sent+f.base)
	if f.slow(t) { // acknowledgements that wait behind the peer's frames are no stall
		since = max(since, f.heardAt)
	}
	if f.base > 0 && t.now > since+n.Standing {
		again := s.burst && since <= s.end+f.base+n.Standing
		*s = stall{length: t.now - since, end: t.now, confirmed: f.confirmed, limit: f.limitOrFirst(t), again: again}
	}
	if !s.burst && t.now <= s.end+n.AckDelay {
		size := n.frameFor(s.limit)
		oneFrame := size + min(size, n.Frame)/2
		bytes := f.confirmed + sentBytes - f.clearedBytes - s.confirmed
		// A slow link's acknowledgements come together too, if they wait behind frames in the other direction.
		slowLink := s.limit < n.LeastFlight && s.length < longStall && bytes < 9*slowestRate*s.length/8
		s.burst = bytes > uint64(oneFrame) && !slowLink
		if s.burst && s.length >= longStall {
			f.jitter.add(t, s.length)
		}
	}
}

// longStall, in ms, is longer than an acknowledgement usually waits on a slow link.
const longStall = 1000

// delayed reports whether a frame sent at that time was delayed by a paused host.
func (s *stall) delayed(sent uint64) bool { return s.burst && sent < s.end }

// maxLimit returns the highest in-flight limit that a delayed frame can justify. A single stall justifies no growth,
// because it may be the repair of a loss on a slow link.
func (s *stall) maxLimit() int {
	if s.again {
		return 2 * s.limit
	}
	return s.limit
}

func (s *stall) snapshot(c *snapshot.Codec) {
	for _, v := range []*uint64{&s.length, &s.end, &s.confirmed} {
		c.Uint64(v)
	}
	c.Int(&s.limit)
	c.Bool(&s.burst)
	c.Bool(&s.again)
}

// slowestRate is the rate, in bytes per ms, of the slowest link on which the guarantees hold.
const slowestRate = 8

// jitter is the longest recent stall, or wait behind other programs' traffic. Sending less does not shorten such a
// delay, so it must not shrink the limit to where even the slowest link would be idle.
type jitter struct {
	length, until uint64
	fastUntil     uint64 // fastLifetime after the path last moved twice the slowest rate
}

func (j *jitter) add(t *Table, length uint64) {
	if length >= j.length || t.now >= j.until {
		j.length = length
		j.until = t.now + 3*t.numbers.Rebase
	}
}

const (
	leastUnexplained = 500    // ms; longer than the queue that a socket's own budget allows
	fastLifetime     = 60_000 // ms
)

// addSample adds the part of a round trip that the bytes ahead would not cause even on the slowest link. A flight of
// one or two frames shows no stall, so a limit that others' traffic has pushed down would otherwise stay there.
//
// The path must have been faster lately. On the slowest link, this runtime's other traffic causes such delays.
func (j *jitter) addSample(t *Table, base, took uint64, ahead int) {
	if ahead >= smallFlight && uint64(ahead) >= 2*slowestRate*took {
		j.fastUntil = t.now + fastLifetime
	}
	explained := base + uint64(ahead)/slowestRate
	if t.now < j.fastUntil && took >= explained+leastUnexplained {
		j.add(t, min(took-explained, longStall)) // a longer delay must still shrink the limit
	}
}

// explains reports whether such a stall each way accounts for a round trip of took ms. A longer one met a queue.
func (j *jitter) explains(base, took uint64) bool { return took <= base+2*j.length }

// flight returns the bytes that the slowest link moves in a round trip with such a stall each way, or 0 if there
// was none.
func (j *jitter) flight(t *Table, base uint64) int {
	if t.now >= j.until {
		return 0
	}
	return int(slowestRate * (base + 2*j.length))
}
