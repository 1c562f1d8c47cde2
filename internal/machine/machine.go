package machine

import "github.com/hyroute/hyroute/runtime/engine"

// A Machine is an instance of the core: the deterministic state machine that decides what a host does. Only one
// goroutine at a time may use it.
type Machine interface {
	// Step passes events to the core and returns the effects that the host must carry out, in order. The effects are
	// valid until the next Step. After a *TrapError, the events were discarded and the core continues from its state
	// before them. Callers must treat any other error as fatal.
	Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error)

	// Snapshot returns the core's whole state, for RestoreLinked or RestoreModule. It does not change the state.
	Snapshot() ([]byte, error)

	// Close frees the core's resources. Step and Snapshot fail afterwards.
	Close() error
}
