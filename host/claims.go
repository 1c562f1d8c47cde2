package host

import (
	"maps"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/stubs"
)

// claims tracks the registrations that let other runtimes find this runtime's endpoints, and tells the endpoints the
// results. A registration is either the registry entry of a name, shared by all endpoints at or below the name, or the
// subscription to a publish address. The loop owns the claims.
type claims struct {
	own     address.Address            // the runtime's URL; addresses below it need no registration
	pending map[uint64]registryRequest // unanswered requests, by the core's job number
	known   map[address.Address]*claim // by registered address; see Address.KnownAs
}

// registryRequest is a registration or subscription request that a node has not answered yet.
type registryRequest struct {
	stub  uint64
	known []address.Address
	// refresh marks the renewal of a registry entry. Its answer counts only if it is a success and the registration was
	// not known to have succeeded, as when a disconnect lost the original answer.
	refresh bool
}

// A claim is one registration and the endpoints that depend on it.
type claim struct {
	answer    stubs.Answered // the node's latest answer; its Code is 0 before the first
	refusals  int            // how often in a row the node has answered that the name is taken
	endpoints map[*Endpoint]bool
}

// record notes the node's answer.
func (cl *claim) record(a stubs.Answered) {
	cl.answer = a
	if refusal := registrationError("", a); refusal != nil && refusal.Code == NameTaken {
		cl.refusals++
	} else {
		cl.refusals = 0
	}
}

func newClaims(own address.Address) *claims {
	return &claims{own, map[uint64]registryRequest{}, map[address.Address]*claim{}}
}

// join adds an endpoint to the claim for its address, and tells the endpoint the result if that is already known.
func (c *claims) join(e *Endpoint) {
	known := e.at().KnownAs()
	cl := c.known[known]
	if cl == nil {
		cl = &claim{endpoints: map[*Endpoint]bool{}}
		c.known[known] = cl
	}
	cl.endpoints[e] = true
	switch {
	case known == c.own:
		e.setRegistration(nil)
	case cl.answer.Code != 0:
		e.setRegistration(registrationError(e.Address(), cl.answer))
	}
}

// leave removes an endpoint from its claim, and deletes a claim that has no endpoints left.
func (c *claims) leave(e *Endpoint) {
	known := e.at().KnownAs()
	if cl := c.known[known]; cl != nil {
		delete(cl.endpoints, e)
		if len(cl.endpoints) == 0 {
			delete(c.known, known)
		}
	}
}

// ask records a registration or subscription request to a node.
func (c *claims) ask(job, stub uint64, known ...address.Address) {
	c.pending[job] = registryRequest{stub: stub, known: known}
}

// askRefresh records a request to renew a registry entry.
func (c *claims) askRefresh(job, stub uint64, known address.Address) {
	c.pending[job] = registryRequest{stub: stub, known: []address.Address{known}, refresh: true}
}

// lost forgets the pending requests on a node connection that has failed, because they will not be answered.
func (c *claims) lost(stub uint64) {
	maps.DeleteFunc(c.pending, func(_ uint64, request registryRequest) bool { return request.stub == stub })
}

// answered passes a node's answer to the endpoints that depend on it, and returns the addresses whose claims it
// updated.
func (c *claims) answered(a stubs.Answered) (ours []address.Address) {
	request := c.pending[a.Job]
	delete(c.pending, a.Job)
	for _, known := range request.known {
		cl := c.known[known]
		if cl == nil {
			continue // the endpoints have closed, or the core subscribed for its own use
		}
		if request.refresh && (a.Code != 200 || cl.answer.Code == 200) {
			continue
		}
		cl.record(a)
		for e := range cl.endpoints {
			e.setRegistration(registrationError(e.Address(), a))
		}
		ours = append(ours, known)
	}
	return ours
}

// beganToWait reports whether the latest answer was the second refusal of a taken name. A program that checks Ready has
// dealt with the first, so this one is waiting for the name.
func (c *claims) beganToWait(known address.Address) bool {
	return c.known[known].refusals == 2
}
