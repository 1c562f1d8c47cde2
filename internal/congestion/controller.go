// Package congestion limits the bytes in flight to what a link moves soon (docs/internals/flow-control.md). Sockets and
// the paths of sessions use the same controller. It is part of the core, so it has no clock: times are in ms.
//
// web/src/transport/congestion.ts has the same steps, and replays the traces of package pacing.
package congestion

const (
	// SmallMessage is how many bytes a sender without a backlog may send although a limit is reached.
	SmallMessage = 1 << 10
	// MaxLimit equals the largest window of a session.
	MaxLimit = 16 << 20
	// LongestRoundTrip exceeds that of any link on which the guarantees hold. A longer delay is a queue or a stall.
	LongestRoundTrip = 1600

	// SlowestRate is the rate, in bytes per ms, of the slowest such link.
	SlowestRate = 8

	maxGrowth     = 16   // one sample justifies a limit of at most this many times its bytes
	maxForeign    = 8000 // ms
	maxRenewed    = 1200 // ms of a foreign delay that single samples can show
	maxRepair     = 300  // ms
	rampTrips     = 8    // the round trips in which TCP reaches its rate
	maxLateRounds = 3    // a delay that outlasts so many rounds is not due to this sender
)

// Settings are the constants of a Controller.
type Settings struct {
	First     int    // the limit of a link that has shown nothing yet
	Least     int    // the lowest limit, and the smallest frame
	Queue     uint64 // how long bytes may wait for a fast link
	SlowQueue uint64 // the same if the limit is at most a quarter of First, because small frames cost more
	Memory    uint64 // the time in which a delay that is not due to this sender is forgotten
}

// Default is for sockets, and the default for paths.
var Default = Settings{First: 48 << 10, Least: 1536, Queue: 100, SlowQueue: 700, Memory: 60_000}

// A Sample describes the bytes that were in flight when a frame or a mark was sent.
type Sample struct {
	At    uint64 // when it was sent
	Since uint64 // when the first of those bytes was sent
	Bytes int
}

// A Controller computes the limit of one sender on one link, which must keep order. The zero value is a new link. The
// fields are exported for snapshots.
type Controller struct {
	Measured int    // the limit; 0: Settings.First
	Base     uint64 // the shortest round trip; 0: unknown
	Foreign  uint64 // the delay beyond Base that remains if this sender sends less: others' queues, or a longer route

	RoundAt    uint64 // when the current round began; it ends when something that was sent since then is confirmed
	LateRounds int    // rounds in a row with a standing queue
	Standing   uint64 // the wait that counts as one; fixed during those rounds, because a lower limit would change it

	BusyFrom, BusyUpTo uint64 // the latest time in which many bytes were in flight throughout

	HeardAt                uint64 // when the link last brought a confirmation or data
	SilentFrom, SilentUpTo uint64 // the latest long time in which it brought nothing
}

// Limit returns how many bytes may be in flight before the sender must wait.
func (c *Controller) Limit(s *Settings) int {
	if c.Measured == 0 {
		return s.First
	}
	return c.Measured
}

// SetLimit applies evidence other than a delay.
func (c *Controller) SetLimit(s *Settings, limit int) {
	c.Measured = min(max(limit, s.Least), MaxLimit)
}

// RoundTrip returns the delay without this sender's own queue.
func (c *Controller) RoundTrip() uint64 { return c.Base + c.Foreign }

// Queue returns how long this sender's bytes may wait for the link.
func (c *Controller) Queue(s *Settings) uint64 {
	byLimit := s.SlowQueue * uint64(s.First) / uint64(max(4*c.Limit(s), s.First))
	return max(byLimit, s.Queue, c.RoundTrip()/3)
}

// Timed records a round trip, which may have met a queue.
func (c *Controller) Timed(took uint64) {
	took = max(took, 1)
	if c.Base == 0 || took < c.Base {
		c.Base = min(took, LongestRoundTrip)
	}
}

// Heard records that the link has brought data. Confirmations that wait behind it are then not taken for a stall.
func (c *Controller) Heard(s *Settings, now uint64) {
	if now > c.HeardAt+c.Queue(s) {
		c.SilentFrom = c.HeardAt
		c.SilentUpTo = now
	}
	c.HeardAt = now
}

// Confirmed adjusts the limit to a sample whose bytes have arrived. transport is a further delay to allow, which
// sending less would not shorten.
func (c *Controller) Confirmed(s *Settings, now uint64, sample Sample, transport uint64) {
	took := max(now-sample.At, 1)
	base := c.Base
	c.Heard(s, now)
	c.Timed(took)
	if c.LateRounds == 0 {
		c.Standing = c.Queue(s)*3/4 + transport
	}
	standing := took > c.RoundTrip()+c.Standing
	if sample.At >= c.RoundAt {
		// Foreign fades, or this sender's queue could take its place.
		c.Foreign -= c.Foreign * min(now-c.RoundAt, s.Memory) / s.Memory
		c.Foreign = min(c.Foreign, c.Foreign/2+took-c.Base) // others' queues vary, so one short wait does not end them
		c.RoundAt = now
		if standing {
			c.testQueue(s, sample, took)
		}
	}
	if !standing {
		c.LateRounds = 0
	}
	target := c.RoundTrip() + c.Queue(s)
	if c.LateRounds < 2 { // otherwise this sender must drain its own queue, or that would count as foreign
		target += transport
	}
	// One silence may be a stalled process. A slow link shows several.
	active := took - c.silenceSince(sample.At+c.RoundTrip())
	limit := c.Limit(s)
	switch {
	case active > target:
		c.renewForeign(sample, active)
		c.lower(s, sample, active, target)
	case took > target:
		// A busy host moves one limit in each of its turns, and small packets would cost it still more time.
		atOnce := took <= LongestRoundTrip && active <= min(c.Base+s.Queue/2, took/2)
		if atOnce && sample.Bytes >= limit && limit >= s.First {
			c.SetLimit(s, 2*limit)
		}
	case c.LateRounds < 2:
		// The link needed at most this long for the bytes. If the base was too long, the new one may be as far off.
		crossing := sample.At - sample.Since + max(took, base) - min(took, base)
		c.raise(s, sample, took, crossing, target)
	}
}

// TCPDelay returns the further delay to allow on a TCP link that has not shown to be slow. TCP starts slowly too, and
// speeds up only while bytes wait for it. With many bytes in flight, a lossy link is also always repairing some, which
// holds back the later ones.
func (c *Controller) TCPDelay(s *Settings, now uint64, sample Sample) uint64 {
	if sample.Bytes < s.First/4 {
		return 0
	}
	if sample.At > c.BusyUpTo+c.Queue(s) {
		c.BusyFrom = sample.At
	}
	c.BusyUpTo = now
	switch limit := c.Limit(s); {
	case limit >= s.First && sample.At <= c.BusyFrom+rampTrips*c.Base:
		return 2 * c.Base
	case limit >= 2*s.First:
		return min(2*c.Base, maxRepair)
	}
	return 0
}

// raise lets as many bytes be in flight as a timely sample shows to arrive within target.
func (c *Controller) raise(s *Settings, sample Sample, took, crossing, target uint64) {
	limit := uint64(c.Limit(s))
	bytes := uint64(sample.Bytes)
	fits := bytes * target / max(crossing, 1)
	if bytes >= limit { // the link was busy during the round trip too
		fits = max(fits, min(bytes, limit+limit/8)*target/took)
	}
	most := maxGrowth * bytes
	if limit < uint64(s.First) { // on a slow link, confirmations wait behind other traffic and come in bunches
		most = 2 * bytes
	}
	fits = min(fits, most, MaxLimit)
	if fits > limit && bytes >= limit/4 { // a limit that is not needed would only add to the queue if the rate drops
		c.Measured = int(fits)
	}
}

// lower reduces the limit to suit a late sample, unless that has too few bytes to have caused the delay.
func (c *Controller) lower(s *Settings, sample Sample, took, target uint64) {
	limit := c.Limit(s)
	bytes := uint64(sample.Bytes)
	if sample.Bytes < min(limit, s.First)/4 {
		return
	}
	// The margin makes the next round timely. It can exceed the target if renewForeign has just lengthened the queue.
	margin := min(c.Queue(s)/2, target)
	fits := bytes * (target - margin) / took
	// Even on the slowest link, the bytes do not explain this part of the delay, and that link must stay busy during it.
	unexplained := min(took-min(took, bytes/SlowestRate), LongestRoundTrip)
	c.SetLimit(s, max(int(fits), min(int(SlowestRate*unexplained), limit)))
}

// renewForeign keeps a known foreign delay from fading while samples are later than their bytes can explain. Others'
// queues vary too much to stand for several rounds again soon.
func (c *Controller) renewForeign(sample Sample, took uint64) {
	explained := c.RoundTrip() + uint64(sample.Bytes)/SlowestRate
	if took > explained && c.Foreign > 0 && c.Foreign < maxRenewed {
		c.Foreign = min(c.Foreign+(took-explained)/2, maxRenewed)
	}
}

// testQueue counts a round with a standing queue. It sends less for a few rounds, and takes what remains as foreign.
func (c *Controller) testQueue(s *Settings, sample Sample, took uint64) {
	c.LateRounds++
	switch {
	case c.LateRounds > maxLateRounds:
		c.Foreign = min(took-c.Base, maxForeign)
	case c.LateRounds > 1 && sample.Bytes >= c.Limit(s)/2:
		c.SetLimit(s, c.Limit(s)*3/4)
	}
}

// silenceSince returns how much of the latest silence came after a time.
func (c *Controller) silenceSince(due uint64) uint64 {
	return c.SilentUpTo - min(max(c.SilentFrom, due), c.SilentUpTo)
}
