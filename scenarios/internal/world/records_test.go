package world

import (
	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/testbed/records"
	"github.com/hyroute/hyroute/runtime/engine"
)

// recorded is a machine whose Step fails unless its records add up to its snapshot.
type recorded struct {
	core     *engine.Engine
	checker  records.Checker
	interval int // steps between two records
	steps    int
}

func (r *recorded) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	effects := r.core.Step(now, events...)
	r.steps++
	if r.steps%r.interval != 0 {
		return effects, nil
	}
	return effects, r.checker.Check(r.core)
}

func (r *recorded) Snapshot() ([]byte, error) { return r.core.Snapshot(), nil }
func (r *recorded) Close() error              { return nil }

// recording is like Linked, but its machines take and check a record each time that they have made interval steps.
func recording(interval int, compact bool) Kit {
	return Kit{
		New: func(_ string, c engine.Config) (machine.Machine, []engine.Effect, error) {
			c.Compact = compact
			core, effects, err := engine.New(c)
			return withHints(&recorded{core: core, interval: interval}), effects, err
		},
		Restore: func(snapshot []byte) (machine.Machine, error) {
			core, err := engine.Restore(snapshot)
			return withHints(&recorded{core: core, interval: interval}), err
		},
	}
}
