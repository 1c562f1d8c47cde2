//go:build trap

package door

import "github.com/hyroute/hyroute/runtime/engine"

// Poison is an address that makes the module trap. It exists only with the build tag "trap", which is for testing
// hosts. The trap occurs when a message is posted to Poison, after the core's step and before the host sees the
// effects. That is the worst case, because the state has changed without the host's knowledge.
const Poison = "hyperty://trap.example/poison"

func trap(events []engine.Event) {
	for _, e := range events {
		if m, ok := e.(*engine.MessagePosted); ok && m.To.String() == Poison {
			panic("door: a message to " + Poison)
		}
	}
}
