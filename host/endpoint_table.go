package host

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
)

// maxWarned limits the addresses that a runtime warns about, so that ever new ones fill neither memory nor the log.
const maxWarned = 256

// endpointTable holds the open endpoints. The loop owns it.
type endpointTable struct {
	loop      *loop
	byAddress map[address.Address]*Endpoint
	warned    map[address.Address]bool
	handsOver bool // the runtime has left its names to its next run
	acks      heldAcks
}

func newEndpointTable(l *loop) *endpointTable {
	return &endpointTable{loop: l, byAddress: map[address.Address]*Endpoint{}, warned: map[address.Address]bool{}}
}

// get returns the endpoint at an address, or nil.
func (t *endpointTable) get(a address.Address) *Endpoint { return t.byAddress[a] }

func (t *endpointTable) all() []*Endpoint { return slices.Collect(maps.Values(t.byAddress)) }

// warnOnce reports the first problem with an address. The text follows the address.
func (t *endpointTable) warnOnce(a address.Address, text string) {
	if t.warned[a] || len(t.warned) >= maxWarned {
		return
	}
	t.warned[a] = true
	t.loop.runtime.watchers.warnVisibly(a.String() + text)
}

// register adds an endpoint and tells the core. If the address may be in the node's domain, which is not known yet, the
// core is told later.
func (t *endpointTable) register(e *Endpoint) *Error {
	a := t.loop.guess.correct(e.at())
	if t.byAddress[a] != nil {
		return &Error{Code: BadAddress, To: a.String(), Err: errAddressInUse}
	}
	e.address.Store(&a)
	t.byAddress[a] = e
	t.loop.claims.join(e)
	if t.loop.guess.undecided(t.loop.runtime, a) {
		t.loop.guess.endpoints = append(t.loop.guess.endpoints, e)
	} else {
		t.loop.tell(&engine.EndpointRegistered{Address: a})
	}
	return nil
}

// beginHandover makes the refusals of closed endpoints say that their names have moved.
func (t *endpointTable) beginHandover() { t.handsOver = true }

// hasHandedOver reports whether messages to an address belong to the next run.
func (t *endpointTable) hasHandedOver(a address.Address) bool {
	return t.handsOver && t.byAddress[a] == nil
}

func (t *endpointTable) holdAck(m *Message) { t.acks.add(m) }

func (t *endpointTable) endTurn() { t.acks.endTurn(t.loop) }

// sendHeldAcks precedes the end of an endpoint or the runtime, when the core refuses the unacknowledged messages.
func (t *endpointTable) sendHeldAcks() { t.acks.sendAll(t.loop) }

// remove closes an endpoint and refuses the messages that are waiting for it.
func (t *endpointTable) remove(e *Endpoint) {
	delete(t.byAddress, e.at())
	t.loop.claims.leave(e)
	e.end()
	for _, m := range e.mailbox.drain() {
		t.refuseAbsent(m, m.delivery.Delivery)
	}
}

// refuseAbsent refuses a message whose endpoint is gone.
func (t *endpointTable) refuseAbsent(m *Message, delivery uint64) {
	reason := string(NoListener)
	if t.handsOver && m.local == 0 {
		reason = "moved"
	}
	t.loop.tell(&engine.DeliveryRefused{Delivery: delivery, Reason: reason})
}

// refuse closes an endpoint that the core has refused. It ignores NameTaken, which claims reports from the node's
// answer.
func (t *endpointTable) refuse(e *engine.RefuseEndpoint) {
	if endpoint := t.byAddress[e.Address]; endpoint != nil && Code(e.Reason) != NameTaken {
		refusal := &Error{
			Code: Code(e.Reason), To: endpoint.Address(), Err: t.loop.runtime.cause(Code(e.Reason), e.Address),
		}
		if refusal.Code == TooMany {
			refusal.Err = fmt.Errorf("a runtime may have %d endpoints", maxEntries)
		}
		endpoint.setRegistration(refusal)
		t.remove(endpoint)
		t.loop.reportProblem("cannot listen at " + e.Address.String() + ": " + e.Reason)
	}
}

// move registers all endpoints with a new core and empties their mailboxes. It returns the outbox numbers of the local
// messages that were still unread.
func (t *endpointTable) move() (unread map[uint64]bool) {
	unread = map[uint64]bool{}
	endpoints := t.all()
	clear(t.byAddress)
	for _, e := range endpoints {
		for _, m := range e.mailbox.drain() {
			unread[m.local] = true
		}
		if err := t.register(e); err != nil {
			e.setRegistration(err)
			e.end()
		}
	}
	return unread
}
