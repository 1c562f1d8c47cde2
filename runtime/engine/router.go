package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
)

// router asks the resolver for the route of a message, and hands the message to the part that serves that route. The
// router has no state of its own.
type router struct {
	*env
	flights    *flightTable
	routes     *routeLog
	lookups    *lookupTable
	nodes      *nodeTable
	peers      *peerTable
	deliveries *deliveries
	policy     *policyGate
}

func (x *router) resolve(m *message, hint *resolver.Hint) *resolver.Route {
	if m.verified {
		return x.resolver.Onward(m.from, m.to, m.wish == WishNever, m.plain, true, hint)
	}
	return x.resolver.Route(m.from, m.to, m.wish == WishNever, m.plain, hint)
}

// dispatch routes a message: it delivers the message locally, sends it, queues it or rejects it. A queued message
// passes through dispatch again when its wait ends.
func (x *router) dispatch(m *message, hint *resolver.Hint) {
	r := x.resolve(m, hint)
	if !x.lookups.empty() && x.lookups.holdBehindEarlier(m, r.By) {
		return
	}
	if x.routes.isNew(r) {
		x.routes.record(&m.envelope, r, m.lookedUp)
	}
	switch r.By {
	case resolver.ByLocal, resolver.ByNode:
		if r.By == resolver.ByLocal || m.to.Class() == address.Publish && x.resolver.Listens(m.to) {
			if x.deliveries.full(m.to, m.response) {
				m.reject("too-many", false)
				return
			}
			m.deliverLocally()
		}
		if r.By == resolver.ByNode {
			x.nodes.open(r.Domain).forward(m)
		}
	case resolver.ByLookup:
		x.lookups.hold(m)
	case resolver.ByApplication:
		x.policy.holdOutgoing(m, resolver.Inquiry{Question: r.Question, From: m.from, To: m.to, Peer: r.Peer})
	case resolver.BySession:
		if !m.lookedUp && x.lookups.holdIfOffline(m, r.Peer) {
			return
		}
		if !x.peers.hold(m, r) {
			x.postToSession(m, r)
		}
	default:
		m.reject(r.Reason, false)
	}
}

func (x *router) postToSession(m *message, r *resolver.Route) {
	if x.nodes.superseded(r.Domain) {
		m.reject(superseded, false)
		return
	}
	reason := x.sessions.Post(r.Peer, sessionKey(r, m.lane), x.nodes.open(r.Domain).stubID(), session.Message{
		Msg: m.msg, From: m.from, To: m.to, Size: m.size, Deadline: m.deadline, Response: m.response,
		Request: m.answerWithin > 0, Lazy: m.lazy, Direct: r.Stay,
	})
	if reason != "" {
		m.reject(reason, false)
		return
	}
	m.timeoutReason = ""
	m.stopTimer() // the session enforces the deadline from here on
	x.flights.add(m, r)
	if x.sessions.Gone(r.Peer) {
		x.lookups.watchOffline(m.to.Entity(), r.Peer)
	}
	if r.Direct {
		x.peers.connect(r.Peer)
	}
}

func sessionKey(r *resolver.Route, lane string) session.Key {
	sets := [...]session.CarrierSet{
		relayOnly: session.Relay, anyPath: session.Relay | session.Direct, directOnly: session.Direct,
	}
	return session.Key{Set: sets[pathSetOf(r)], Lane: lane}
}

// follow reroutes a message whose recipient is no longer in the runtime that it was sent to.
func (x *router) follow(m *message) {
	if m.flight == nil || m.to.Class() != address.Entity || m.moves > x.numbers.Moves {
		m.reject("no-listener", false)
		return
	}
	// Queue the message before removing it from the in-flight counters, because removing the last message in flight
	// releases the lookup's queue.
	previous := m.peer
	m.peer = address.Address{}
	x.lookups.holdMoved(m, previous, m.flight.pending() > 1)
	x.flights.remove(m)
}

// fallBackToPlain resends a message as JSON to a peer that does not support sessions.
func (x *router) fallBackToPlain(m *message) {
	entity := m.to.Entity()
	if known, _ := x.resolver.Known(entity); known.Runtime == m.peer {
		x.resolver.Remember(entity, codeOK, m.peer, false)
	}
	m.detach()
	m.plain = true
	x.nodes.open(m.to.Domain()).forward(m)
}

// recall takes back the queued messages to an entity that were routed to a runtime other than owner but have not
// entered a session. It returns them in the order of posting.
func (x *router) recall(entity, owner address.Address) []*message {
	recalled := append(x.policy.misrouted(entity, owner), x.peers.misrouted(entity, owner)...)
	for _, m := range recalled {
		m.detach()
		m.stopTimer()
	}
	return sorted(recalled)
}

// logUnresolved records that a message found no route before its deadline.
func (x *router) logUnresolved(m *message, reason string) {
	if r := *x.resolve(m, nil); r.By == resolver.ByLookup {
		r.By = resolver.ByNone
		r.Reason = reason
		x.routes.record(&m.envelope, &r, m.lookedUp)
	}
}

// explain reports how a message would be routed. If the recipient's owner is unknown, a registry lookup comes first.
func (x *router) explain(ev *ExplanationAsked) {
	if x.resolver.Route(ev.From, ev.To, ev.Wish == WishNever, false, nil).By == resolver.ByLookup {
		x.lookups.explain(ev)
	} else {
		x.routes.explain(ev, "")
	}
}
