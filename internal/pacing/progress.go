package pacing

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/congestion"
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
	Limit     int           // bytes that may be in flight
}

var (
	// Unmeasured describes a socket of which nothing is known yet.
	Unmeasured = Progress{Rate: SlowestRate, Limit: settings.First}
	// Unlimited describes a socket that is not measured, and so must be treated as fast.
	Unlimited = Progress{Rate: 1 << 20, Limit: 768 << 10}
)

// PacketSize returns a quarter of what may be in flight.
func (p Progress) PacketSize() int { return min(max(p.Limit/4, minPacketSize), maxPacketSize) }

// Grace returns how long to wait for a client to reconnect. It is base, unless the link is so long that reconnecting
// takes more than half of that.
func (p Progress) Grace(base time.Duration) time.Duration {
	return max(base, base/2+reconnectTrips*min(p.RoundTrip, congestion.LongestRoundTrip*time.Millisecond))
}

// ShareInterval is the least step of MovedAt that is passed on.
const ShareInterval = 500 * time.Millisecond

// DiffersFrom reports whether p has changed enough since old to be worth passing on.
func (p Progress) DiffersFrom(old Progress) bool {
	apart := func(a, b int) bool { return 2*a >= 3*b || 2*b >= 3*a }
	moved := p.MovedAt.Sub(old.MovedAt) >= ShareInterval
	longer := (p.RoundTrip - old.RoundTrip).Abs() >= 100*time.Millisecond
	return moved || longer || apart(p.Limit, old.Limit) || apart(p.Rate, old.Rate)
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
	return *latest
}

// Store publishes p.
func (g *Gauge) Store(p Progress) { g.latest.Store(&p) }
