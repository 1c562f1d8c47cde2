package engine

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/records"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/policy"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
)

// Random events rarely lead to these changes.
func TestRecordsHaveRareChanges(t *testing.T) {
	topic := address.MustParse("comm://d/o/changes")
	inquiry := resolver.Inquiry{Question: policy.Message, From: there, To: here}
	for name, c := range map[string]struct{ before, change func(e *Engine) }{
		"a publication leaves while its local listener has it": {
			func(e *Engine) {
				e.Step(2, &EndpointRegistered{Address: topic}, &OpenSent{Stub: 1},
					&MessagePosted{Msg: 1, From: here, To: topic, Size: 1})
			},
			func(e *Engine) { e.Step(3, &StubChanged{Stub: 1, Status: StatusLive}) },
		},
		"a claim loses the messages of one of its sessions": {
			func(e *Engine) {
				for id := range uint64(2) {
					receipt := session.Receipt{Session: id}
					e.inbox.arrived(&session.Arrived{Peer: other, From: numberedName(0), To: here, Receipt: receipt})
				}
			},
			func(e *Engine) { e.inbox.dropSession(1) },
		},
		"an answer of the application replaces another": {
			func(e *Engine) { e.resolver.Answer(inquiry, policy.No, 1000) },
			func(e *Engine) { e.resolver.Answer(inquiry, policy.No, 0) },
		},
	} {
		e := started(t)
		var checker records.Checker
		for _, action := range []func(*Engine){c.before, c.change} {
			action(e)
			if err := checker.Check(e); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
