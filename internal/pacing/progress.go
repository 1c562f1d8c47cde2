package pacing

import (
	"sync/atomic"
	"time"
)

const (
	minPacketSize = 2 << 10
	maxPacketSize = 256 << 10
	// reconnectTrips is the number of round trips from a broken socket to a request on the next one: TCP, TLS, the
	// upgrade, the re-open, the restart probe and the request.
	reconnectTrips = 6
)

// Progress is what is known of a socket.
type Progress struct {
	// MovedAt is when the socket last moved part of a backlog. Traffic on a link that keeps up does not change it.
	MovedAt   time.Time
	RoundTrip time.Duration // without queues
	Rate      int           // bytes per second that the link is known to move
	Budget    int           // bytes that may be in flight
	// ValidUntil, unless it is zero, is when Rate and Budget fall back to those of Unmeasured if they are higher.
	ValidUntil time.Time
}

func (p *Progress) expire() {
	p.Rate = SlowestRate
	p.Budget = min(p.Budget, FirstBudget)
}

var (
	// Unmeasured describes a socket of which nothing is known yet.
	Unmeasured = Progress{Rate: SlowestRate, Budget: FirstBudget}
	// Unlimited describes a socket that is not measured, and so must be treated as fast.
	Unlimited = Progress{Rate: 1 << 20, Budget: 768 << 10}
)

// PacketSize returns about what the link moves in a quarter of a second.
func (p Progress) PacketSize() int { return min(max(p.Rate/4, minPacketSize), maxPacketSize) }

// Grace returns how long to wait for a client to reconnect. It is base, unless the link is so long that reconnecting
// takes more than half of that.
func (p Progress) Grace(base time.Duration) time.Duration {
	return max(base, base/2+reconnectTrips*min(p.RoundTrip, longestRoundTrip))
}

// ShareInterval is the least step of MovedAt or ValidUntil that is passed on.
const ShareInterval = 500 * time.Millisecond

// DiffersFrom reports whether p has changed enough since old to be worth passing on.
func (p Progress) DiffersFrom(old Progress) bool {
	apart := func(a, b int) bool { return 2*a >= 3*b || 2*b >= 3*a }
	moved := p.MovedAt.Sub(old.MovedAt) >= ShareInterval
	renewed := p.Rate > SlowestRate && p.ValidUntil.Sub(old.ValidUntil) >= ShareInterval
	longer := (p.RoundTrip - old.RoundTrip).Abs() >= 100*time.Millisecond
	return moved || renewed || longer || apart(p.Budget, old.Budget) || apart(p.Rate, old.Rate)
}

// A Gauge publishes the Progress of one socket to other goroutines. A nil or zero Gauge reads as Unmeasured.
type Gauge struct{ latest atomic.Pointer[Progress] }

// Load returns the latest Progress.
func (g *Gauge) Load() Progress {
	if g == nil {
		return Unmeasured
	}
	latest := g.latest.Load()
	if latest == nil {
		return Unmeasured
	}
	p := *latest
	if p.Rate > SlowestRate && !p.ValidUntil.IsZero() && time.Until(p.ValidUntil) < 0 {
		p.expire()
	}
	return p
}

// Store publishes p.
func (g *Gauge) Store(p Progress) { g.latest.Store(&p) }
