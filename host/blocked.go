package host

import (
	"fmt"

	"github.com/hyroute/hyroute/runtime/address"
)

// addressPair is an address of this runtime and one that it exchanges messages with.
type addressPair struct{ local, remote address.Address }

// noteBlocked records that the policy has refused an incoming message in the current step.
func (o *outbox) noteBlocked(from, to address.Address) {
	o.blocked[addressPair{to, from}] = true
	if from.Entity().String() == "hyperty://"+o.runtime.domain+"/destinations" {
		o.loop.endpoints.warnOnce(from,
			" is blocked by this runtime's policy; queues, topics and rooms need a rule that allows this source")
	}
}

// failBlocked fails the requests whose responses the policy refuses. It runs once after a step, so that a burst from a
// blocked sender costs one search.
func (o *outbox) failBlocked() {
	if len(o.blocked) == 0 {
		return
	}
	for _, msg := range o.requests {
		p := o.posted.get(msg)
		if p != nil && o.blocked[addressPair{p.event.From, p.event.To}] {
			cause := refusal{"policy", fmt.Errorf("this runtime's policy blocks the response from %s", p.event.To)}
			o.abandon(p, &Error{Code: Refused, Reason: cause.reason, To: p.event.To.String(), Maybe: true, Err: cause})
		}
	}
	clear(o.blocked)
}
