package world

import (
	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/resolver"
)

// hinted is a machine that gets hints with what is posted, as the packed door gives them: they must change nothing.
type hinted struct {
	machine.Machine
	hints map[address.Address]*resolver.Hint
}

func withHints(m machine.Machine) machine.Machine {
	return &hinted{m, map[address.Address]*resolver.Hint{}}
}

// Step implements machine.Machine. The events are kept, and played to other machines, so they go back without hints.
func (h *hinted) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	for _, e := range events {
		if p, ok := e.(*engine.MessagePosted); ok {
			if h.hints[p.To] == nil {
				h.hints[p.To] = new(resolver.Hint)
			}
			p.Hint = h.hints[p.To]
		}
	}
	effects, err := h.Machine.Step(now, events...)
	for _, e := range events {
		if p, ok := e.(*engine.MessagePosted); ok {
			p.Hint = nil
		}
	}
	return effects, err
}
