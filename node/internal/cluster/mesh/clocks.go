package mesh

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// MaxSkew is by how much two nodes' clocks may differ and still agree.
const MaxSkew = 10 * time.Second

// These durations are multiples of Config.Timeout.
const (
	// A node with a wrong clock keeps its clients for this long, because NTP corrects machines one after another.
	skewGrace = 3
	peerWait  = 2 // how long a starting node waits for peers to compare its clock with
)

// A clockReading is a moment on this node.
type clockReading struct {
	now     time.Time
	stepped time.Duration // see wallclock.Source
}

func (r clockReading) steppedSince(earlier clockReading) bool {
	return (r.stepped - earlier.stepped).Abs() >= wallclock.MinStep
}

// A peerClock is what a node knows of one peer's clock. Mesh.mu guards it.
type peerClock struct {
	asked    clockReading  // when the request in flight was sent; zero if there is none
	measured clockReading  // zero until the first answer
	ahead    time.Duration // the least by which this node's clock is ahead of the peer's; negative if it is behind
}

// A clockVerdict is the result of comparing this node's clock with all others.
type clockVerdict struct {
	at      clockReading
	skew    time.Duration // from the median of the nodes
	wrong   bool
	pending bool // answers that could show a wrong clock are still expected
	agreed  bool // at least as many peers agree as differ
}

// clocks compares this node's clock with those of its peers (docs/internals/clocks.md).
type clocks struct {
	mesh    *Mesh
	verdict atomic.Pointer[clockVerdict]

	// Guarded by Mesh.mu.
	ticks, wrongTicks int
}

func (c *clocks) read() clockReading {
	now, stepped := c.mesh.config.Clock()
	return clockReading{now, stepped}
}

// ask requests a peer's time, unless a request is in flight. The stream loses no records, so an answer needs no ID.
func (c *clocks) ask(p *Peer) {
	if p.clock.asked.now.IsZero() {
		p.clock.asked = c.read()
		p.out.add(clockRequest, true)
	}
}

func (c *clocks) answer(from *Peer, _ []byte) {
	from.out.add(clockAnswer, true, binary.BigEndian.AppendUint64(nil, uint64(c.read().now.UnixMilli())))
}

// measure handles an answer. The peer read its clock at some moment between the request and now, so only a time
// outside that interval shows skew. A delay widens the interval, and can never be mistaken for skew.
func (c *clocks) measure(from *Peer, record []byte) {
	asked := from.clock.asked
	if len(record) < 8 || asked.now.IsZero() {
		return
	}
	from.clock.asked = clockReading{}
	received := c.read()
	if received.steppedSince(asked) {
		c.ask(from)
		return
	}
	theirs := time.UnixMilli(int64(binary.BigEndian.Uint64(record)))
	tooEarly := max(asked.now.Truncate(time.Millisecond).Sub(theirs), 0)
	tooLate := max(theirs.Sub(received.now), 0)
	from.clock.measured = received
	from.clock.ahead = tooEarly - tooLate
}

// tick asks the peers again, and judges this node's clock by their latest answers.
func (c *clocks) tick() {
	m := c.mesh
	c.ticks++
	now := c.read()
	peers := m.Peers()
	pending := len(peers)+1 < m.config.Size && c.ticks <= peerWait*m.limit()
	var offsets []time.Duration
	for _, p := range peers {
		c.ask(p)
		if measured := p.clock.measured; !measured.now.IsZero() && !now.steppedSince(measured) {
			offsets = append(offsets, p.clock.ahead)
		} else {
			pending = true
		}
	}
	before := c.verdict.Load()
	v := judgeClock(offsets, pending, before.wrong)
	v.at = now
	c.verdict.Store(&v)
	c.wrongTicks++
	if !v.wrong {
		c.wrongTicks = 0
	}
	switch {
	case v.wrong && !before.wrong:
		m.config.Logger.Warn("this node's clock differs from the others'; set it", "ahead", v.skew.Round(time.Second))
	case before.wrong && !v.wrong:
		m.config.Logger.Warn("this node's clock no longer differs from the others'")
	}
}

// judgeClock decides on a clock that is ahead of its peers' by the given offsets. The clock is wrong if most nodes
// differ from it in the same direction, so one node stays in service even if all clocks differ. It stays wrong until
// there is evidence to the contrary.
func judgeClock(offsets []time.Duration, pending, wasWrong bool) clockVerdict {
	var ahead, behind, agree int
	for _, offset := range offsets {
		switch {
		case offset > MaxSkew:
			ahead++
		case offset < -MaxSkew:
			behind++
		default:
			agree++
		}
	}
	all := append([]time.Duration{0}, offsets...)
	slices.Sort(all)
	v := clockVerdict{skew: all[len(all)/2], pending: pending && agree == 0, agreed: agree >= ahead+behind}
	if other := all[(len(all)-1)/2]; other.Abs() > v.skew.Abs() {
		v.skew = other
	}
	outvoted := 2*max(ahead, behind) > len(all)
	cleared := agree > 0 || ahead == behind && !pending
	v.wrong = outvoted || wasWrong && !cleared
	return v
}

// problem returns why the clock takes this node out of service, or nil.
func (c *clocks) problem() error {
	if c.wrongTicks <= skewGrace*c.mesh.limit() {
		return nil
	}
	skew := c.verdict.Load().skew.Round(time.Second)
	return fmt.Errorf("%w: its clock differs from those of the other nodes by %v", ErrAside, skew)
}

// ClockSkew returns by how much, at least, this node's clock is ahead of the median of the nodes' clocks. It is
// negative for a clock that is behind.
func (m *Mesh) ClockSkew() time.Duration { return m.clocks.verdict.Load().skew }

// ClockError returns ClockSkew if the other nodes show this node's clock to be wrong, and otherwise 0.
func (m *Mesh) ClockError() time.Duration {
	if v := m.clocks.verdict.Load(); v.wrong && !m.clocks.read().steppedSince(v.at) {
		return v.skew
	}
	return 0
}

// ClockTrusted reports whether this node may delete by its clock what other nodes have written. That needs a
// comparison since the clock's last step, unless no peer can answer.
func (m *Mesh) ClockTrusted() bool {
	v := m.clocks.verdict.Load()
	return v.agreed && !v.wrong && !v.pending && !m.clocks.read().steppedSince(v.at)
}
