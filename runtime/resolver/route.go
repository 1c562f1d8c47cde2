package resolver

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/policy"
)

// By is the kind of a routing decision: the next hop, a rejection, or a question that must be answered first.
type By uint8

// The kinds of routing decisions.
const (
	ByLocal       By = iota + 1 // deliver to a listener in this runtime
	BySession                   // send in the session with Peer
	ByNode                      // send as a plain JSON message through the node of Domain
	ByNone                      // reject for Reason
	ByLookup                    // first look up the recipient in the registry of Domain
	ByApplication               // first ask the application Question
)

// Route is a routing decision.
type Route struct {
	Number   uint64 // increases with each new decision
	By       By
	Peer     address.Address // BySession
	Direct   bool            // BySession: a direct connection may be used
	Wait     bool            // BySession: wait for a direct connection while one is still possible
	Only     bool            // BySession: use nothing but a direct connection
	Stay     bool            // BySession: do not leave a direct connection for a faster relay
	Stub     uint64          // transport of the direct connection, if it is live or Only is set
	Domain   string          // domain of the node that carries the message or answers the lookup
	Question policy.Question // ByApplication: the question; policy.Path is about the path to Peer
	Reason   string          // ByNone: why the message is rejected; otherwise why it is not direct
	Steps    Steps           // the routing steps taken
}

// decision holds the arguments and expiry of the last Route call. The next message usually takes the same route.
type decision struct {
	from, to     address.Address
	never, plain bool
	made         bool
	entry        uint32 // number of the cache entry that the route depends on, or 0
	expires      uint64 // when that entry expires
	until        uint64 // when the policy must be evaluated again; 0 means when it changes
}

// Route decides where a message from a local sender goes. never forbids direct connections. plain means that the
// message travels as a JSON envelope instead of in a session. hint speeds up the cache lookup of the recipient, and may
// be nil.
//
// The steps are those of reTHINK's Routing Address Resolve. By default the relay is used at once while a direct
// connection is set up in the background (steps 18-22), so a message waits only for the registry.
//
// The result is valid until the next call. Its Number stays the same while consecutive calls have the same arguments
// and the tables do not change.
func (r *Resolver) Route(from, to address.Address, never, plain bool, hint *Hint) *Route {
	l := &r.last
	if l.made && l.to == to && l.from == from && l.never == never && l.plain == plain &&
		(l.until == 0 || r.now < l.until) &&
		(l.entry == 0 || r.now < l.expires) {
		if l.entry != 0 {
			r.entries.use(l.entry, r.coarseTime())
		}
		return &r.route
	}
	r.Onward(from, to, never, plain, r.Ours(from), hint)
	l.from = from
	l.to = to
	l.never = never
	l.plain = plain
	l.made = true
	return &r.route
}

// Onward is like Route, but the caller says whether the sender is local, and the decision is not cached.
func (r *Resolver) Onward(from, to address.Address, never, plain, ours bool, hint *Hint) *Route {
	r.last = decision{}
	r.route = Route{Number: r.route.Number + 1, Steps: stepsCheckSender}
	if ours {
		r.onward(from, to, never, plain, hint)
	} else {
		r.reject("unknown-sender")
	}
	return &r.route
}

func (r *Resolver) onward(from, to address.Address, never, plain bool, hint *Hint) {
	route := &r.route
	switch r.consult(policy.Message, policy.Facts{From: from, To: to}) {
	case policy.No:
		r.reject("refused")
		return
	case policy.Ask:
		r.ask(policy.Message)
		return
	}
	if to.Class() != address.Publish && r.Listens(to) {
		route.By = ByLocal
		route.Steps = 0
		return
	}
	switch to.Class() {
	case address.Backend:
		route.Steps |= stepsBackend
		r.byNode(to.Domain())
	case address.Signalling, address.Publish:
		if to.IsRegistration() {
			r.reject("unsupported-address")
			return
		}
		route.Steps |= stepRelayMeanwhile
		r.byNode(to.Domain())
	case address.Runtime:
		switch {
		case to.Within(r.self):
			r.reject("no-listener")
		case plain:
			r.byNode(to.Domain())
		default:
			route.Steps |= stepsFindConnection
			r.bySession(from, to, to.Entity(), never)
		}
	case address.Entity:
		if plain {
			r.byNode(to.Domain())
		} else {
			r.toEntity(from, to, never, hint)
		}
	default:
		r.reject("unsupported-address")
	}
}

// toEntity performs steps 6 to 25 for an endpoint or a data object.
func (r *Resolver) toEntity(from, to address.Address, never bool, hint *Hint) {
	domain := to.Domain()
	if hint != nil && hint.own {
		domain = r.self.Domain() // an equal string, which compares faster
	} else if !r.MayUse(domain) {
		r.reject("refused")
		return
	}
	route := &r.route
	entity := to.Entity()
	route.Steps |= stepsFindConnection
	known, number, ok := r.known(entity, hint)
	r.last.entry = number
	r.last.expires = known.Until
	if !ok {
		// An entity that is named after its runtime needs no lookup.
		if runtime := entity.Namesake(); !runtime.IsZero() && runtime != r.self {
			r.bySession(from, to, runtime, never)
			return
		}
	}
	if known.Runtime.IsZero() {
		route.By = ByLookup
		route.Domain = domain
		route.Steps |= stepsQueryRegistry
		return
	}
	route.Steps |= stepsMatchRuntime
	if !known.Sessions {
		route.Steps |= stepDirectImpossible
		route.Reason = "no-sessions"
		r.byNode(domain)
		return
	}
	r.bySession(from, to, known.Runtime, never)
}

// bySession chooses between the direct connection and the relay for a session's traffic.
func (r *Resolver) bySession(from, to, peer address.Address, never bool) {
	if !r.MayUse(peer.Domain()) {
		r.reject("refused")
		return
	}
	route := &r.route
	route.By = BySession
	route.Peer = peer
	route.Domain = peer.Domain()
	stub, exists := r.peers[peer]
	barred := r.consult(policy.Peer, policy.Facts{From: peer}) == policy.No
	wish := r.consult(policy.Path, policy.Facts{From: from, To: to, Peer: peer})
	route.Stay = wish == policy.Wait
	switch {
	case wish == policy.Only && (never || barred || !r.direct):
		r.reject("no-peer-connection")
	case never:
		route.Reason = "not-wanted"
		route.Steps |= stepDirectUnwanted
	case !r.direct:
		route.Reason = "not-possible"
		route.Steps |= stepDirectImpossible
	case barred || wish == policy.No:
		route.Reason = "policy"
		route.Steps |= stepAskPolicy | stepDirectUnwanted
	case wish == policy.Ask:
		r.ask(policy.Path)
	case wish == policy.Only:
		route.Direct = true
		route.Only = true
		route.Stub = stub.Stub
		route.Reason = "only"
		route.Steps |= stepAskPolicy | stepsConnect
	case exists && stub.Live:
		route.Direct = true
		route.Stub = stub.Stub
	case wish == policy.Wait:
		route.Direct = true
		route.Wait = true
		route.Reason = "wait"
		route.Steps |= stepAskPolicy | stepsConnect
	case exists:
		route.Direct = true
		route.Reason = "in-progress"
		route.Steps |= stepRelayMeanwhile
	default:
		route.Direct = true
		route.Reason = "upgrade"
		route.Steps |= stepAskPolicy | stepsConnect
	}
}

// byNode routes a plain message through the node of a domain. Global addresses have no domain, and use this runtime's
// own node.
func (r *Resolver) byNode(domain string) {
	if domain == "" {
		domain = r.self.Domain()
	}
	if !r.MayUse(domain) {
		r.reject("refused")
		return
	}
	r.route.By = ByNode
	r.route.Domain = domain
}

func (r *Resolver) reject(reason string) {
	route := &r.route
	*route = Route{Number: route.Number, By: ByNone, Reason: reason, Steps: route.Steps}
}

func (r *Resolver) ask(q policy.Question) {
	route := &r.route
	*route = Route{Number: route.Number, By: ByApplication, Question: q, Peer: route.Peer, Steps: route.Steps}
}

// Ours reports whether this runtime may send as from (step 3). The sender must be an address with a local listener, a
// sub-resource of such an entity, or a component of this runtime.
func (r *Resolver) Ours(from address.Address) bool {
	if from == r.sender {
		return !from.IsZero()
	}
	ours := r.local.has(from) || r.local.has(from.Entity()) || from.Within(r.self) ||
		r.local.wildcards > 0 && !r.Listener(from).IsZero()
	if ours {
		r.sender = from
	}
	return ours
}

// String returns the name of b as it appears in effects.
func (b By) String() string {
	return [...]string{"", "local", "session", "node", "none", "lookup", "application"}[b]
}
