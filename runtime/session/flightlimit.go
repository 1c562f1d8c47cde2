package session

import "math"

// updateLimit updates the base delay and the limit from one sample: a frame was acknowledged after took ms, and was
// sent with ahead bytes in flight. repair is the extra delay to allow for TCP retransmissions.
func (f *flight) updateLimit(t *Table, took uint64, ahead int, repair uint64) {
	n := &t.numbers
	switch {
	case f.base == 0 || took < f.base || f.halved && ahead <= f.drainedFlight(t):
		f.base = took
		f.baseAt = t.now
		f.halved = false
	case t.now >= f.baseAt+n.Rebase && f.currentLimit(t) < n.MostFlight:
		f.halved = true
		f.baseAt = t.now
	}
	target := f.base + max(n.Standing, f.base/3) + repair // on a long link, Standing alone would allow too little growth
	// At the rate of this sample, fits bytes would arrive within the target delay.
	fits := int(uint64(ahead) * target / took)
	if f.steady {
		// One sample may at most double the bytes in flight. It overstates the rate if most of the bytes counted in
		// ahead had already crossed the link when the frame was sent.
		fits = min(fits, 2*ahead)
	}
	f.steady = f.steady || took > f.base+n.Standing+repair
	if took <= target {
		fits = max(fits, f.limit)
	}
	if !f.steady {
		fits = max(fits, 2*ahead)
	}
	if !f.steady && !f.fast && ahead < smallStartFlight {
		fits = max(fits, slowStartGrowth*ahead)
	}
	// A few bytes that arrived at once do not show that many would.
	proven := max(f.limitOrFirst(t), maxGrowth*ahead)
	f.limit = max(min(max(fits, f.least(t, took, ahead)), proven), n.SlowFrame*3/4)
	if ahead >= f.limit/(2*maxGrowth) {
		f.usedAt = t.now
	}
}

// mostAfterSample returns how far one sample may raise the limit. On a slow link that is full both ways,
// acknowledgements come in bunches and overstate the rate, and each frame too many delays all lanes.
func (f *flight) mostAfterSample(t *Table) int {
	if !f.steady || !f.slow(t) {
		return math.MaxInt
	}
	return max(f.limitOrFirst(t)+t.numbers.SlowFrame/2, f.jitter.flight(t, f.base))
}

// queued lowers the limit by one frame, which the node has reported as surplus. Unlike a delay, that report cannot be
// due to jitter, a pause or a longer round trip.
func (f *flight) queued(t *Table) {
	n := &t.numbers
	f.limit = max(min(f.limitOrFirst(t), f.inFlight())-f.frameSize(t), n.SlowFrame*3/4)
	f.steady = true
	f.jitter.length = 0
	f.jitter.until = 0
	f.ceiling = f.limit
	f.ceilingUntil = t.now + f.base + n.SlowStanding
}

// least returns the lower bound of the limit after a sample. Below Numbers.LeastFlight a longer queue is tolerated, so
// that jitter and other senders' traffic do not starve the path.
func (f *flight) least(t *Table, took uint64, ahead int) int {
	n := &t.numbers
	if f.fast {
		return n.LeastFlight
	}
	target := f.base + max(n.SlowStanding, f.base/3)
	limit := min(f.limitOrFirst(t), n.LeastFlight)
	// The first frames of a flight have little ahead of them, which is no reason to shrink it by more than the delay.
	least := max(int(uint64(ahead)*target/took), int(uint64(limit)*min(target, took)/took))
	if f.jitter.explains(f.base, took) {
		// The limit rises in steps, because acknowledgements that wait behind the peer's upload look like jitter too.
		least = max(least, min(f.jitter.flight(t, f.base), f.limitOrFirst(t)+n.SlowFrame))
	}
	return min(least, n.LeastFlight)
}

// expireLimit lowers an in-flight limit that has not been needed for a while, because the link may have become slower.
// TCP starts slowly again after such a pause too.
func (pt *path) expireLimit(t *Table) {
	f, n := &pt.flight, &t.numbers
	if f.limit <= n.FirstFlight || t.now <= f.usedAt+n.MinRTO+2*f.base || f.inFlight() >= n.FirstFlight {
		return
	}
	for _, s := range pt.peer.sessions {
		if s.part != nil || s.unseenCost >= smallFlight {
			return // a transfer was held up
		}
	}
	f.limit = 0
	f.steady = false
}

// Factors of the bytes in flight. The first applies until a path has shown a queue or has smallStartFlight bytes in
// flight, and makes up for the small first flight.
const (
	slowStartGrowth  = 4
	maxGrowth        = 8
	smallStartFlight = 160 << 10
)

// drainedFlight returns the most bytes in flight at which a frame measures the base delay, while the limit is halved.
func (f *flight) drainedFlight(t *Table) int {
	if f.slow(t) {
		return f.limitOrFirst(t)/4 + f.frameSize(t)
	}
	return f.currentLimit(t) + f.frameSize(t)
}

// probed records that a data channel answered a large PING after took ms. If that was soon, the channel's delays are
// due to losses and pauses, and its limit never falls below Numbers.LeastFlight.
func (f *flight) probed(t *Table, took uint64) {
	f.fast = f.fast || took <= f.base+t.numbers.Lease/2
	if f.fast && f.limit == 0 {
		f.limit = 3 * t.numbers.Probe
	}
}

// restart forgets the measurements, because one end has a new socket, and may be on another network.
func (f *flight) restart() {
	f.markAllLost()
	f.limit = 0
	f.steady = false
	f.jitter.fastUntil = 0
	f.halved = false
	f.base = 0
}
