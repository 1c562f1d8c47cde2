package serving

import "context"

// SessionCost estimates the bytes of one session, with its share of the peer's paths and keys.
const SessionCost = 2 << 10

// Hooks connect a runtime to its node. They run on the runtime's loop, and must not block.
type Hooks struct {
	// Charge counts the memory of new sessions. bytes is negative for those whose peer has left.
	Charge func(bytes int)
	// Presence, if set, learns of every peer that leaves or returns. host.Runtime.Events may skip some.
	Presence func(peer string, live bool)
}

type hooksKey struct{}

// With returns a context for host.Connect. The runtime must dial its node within the process.
func With(ctx context.Context, hooks Hooks) context.Context {
	return context.WithValue(ctx, hooksKey{}, &hooks)
}

// From returns the hooks of a context, or nil.
func From(ctx context.Context) *Hooks {
	hooks, _ := ctx.Value(hooksKey{}).(*Hooks)
	return hooks
}
