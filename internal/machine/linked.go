package machine

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/engine"
)

// errClosed is returned by Step and Snapshot after Close.
var errClosed = errors.New("machine: closed")

// linked is a Machine that calls package engine directly.
type linked struct{ engine *engine.Engine }

// Linked creates a Machine that runs the core as native Go code, and returns the core's initial effects. A panic in the
// core is not recovered, so Step never returns a *TrapError.
func Linked(c engine.Config) (Machine, []engine.Effect, error) {
	e, effects, err := engine.New(c)
	if err != nil {
		return nil, nil, err
	}
	return &linked{engine: e}, effects, nil
}

// RestoreLinked creates a Machine that runs the core as native Go code, from a snapshot of either kind of Machine.
func RestoreLinked(snapshot []byte) (Machine, error) {
	e, err := engine.Restore(snapshot)
	if err != nil {
		return nil, err
	}
	return &linked{engine: e}, nil
}

func (l *linked) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	if l.engine == nil {
		return nil, errClosed
	}
	return l.engine.Step(now, events...), nil
}

func (l *linked) Snapshot() ([]byte, error) {
	if l.engine == nil {
		return nil, errClosed
	}
	return l.engine.Snapshot(), nil
}

func (l *linked) Close() error {
	l.engine = nil
	return nil
}
