package pacing

import "sync/atomic"

// A Gauge publishes the Progress of one socket to other goroutines. A nil or zero Gauge reads as Unmeasured.
type Gauge struct{ latest atomic.Pointer[Progress] }

// Load returns the latest Progress.
func (g *Gauge) Load() Progress {
	if g == nil {
		return Unmeasured
	}
	if p := g.latest.Load(); p != nil {
		return *p
	}
	return Unmeasured
}

// Store publishes p.
func (g *Gauge) Store(p Progress) { g.latest.Store(&p) }
