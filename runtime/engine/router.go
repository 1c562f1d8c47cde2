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

func (rt *router) resolve(m *message, hint *resolver.Hint) *resolver.Route {
	if m.verified {
		return rt.resolver.Onward(m.from, m.to, m.preference == WishNever, m.plain, true, hint)
	}
	return rt.resolver.Route(m.from, m.to, m.preference == WishNever, m.plain, hint)
}

// dispatch routes a message: it delivers the message locally, sends it, queues it or rejects it. A queued message
// passes through dispatch again when its wait ends.
func (rt *router) dispatch(m *message, hint *resolver.Hint) {
	m.mark()
	r := rt.resolve(m, hint)
	if !rt.lookups.empty() {
		held := rt.lookups.holdBehindEarlier(m, r.By)
		if held {
			return
		}
	}
	changed := rt.routes.note(r)
	if changed {
		rt.routes.record(&m.envelope, r, m.lookedUp)
	}
	switch r.By {
	case resolver.ByLocal, resolver.ByNode:
		if r.By == resolver.ByLocal || m.to.Class() == address.Publish && rt.resolver.Listens(m.to) {
			if rt.deliveries.full(m.to, m.response) {
				m.reject("too-many", false)
				return
			}
			m.deliverLocally()
		}
		if r.By == resolver.ByNode {
			rt.nodes.open(r.Domain).forward(m)
		}
	case resolver.ByLookup:
		rt.lookups.hold(m)
	case resolver.ByApplication:
		rt.policy.holdOutgoing(m, resolver.Inquiry{Question: r.Question, From: m.from, To: m.to, Peer: r.Peer})
	case resolver.BySession:
		if !m.lookedUp {
			held := rt.lookups.holdIfOffline(m, r.Peer)
			if held {
				return
			}
		}
		if !rt.peers.hold(m, r) {
			rt.postToSession(m, r)
		}
	default:
		m.reject(r.Reason, false)
	}
}

func (rt *router) postToSession(m *message, r *resolver.Route) {
	if rt.nodes.superseded(r.Domain) {
		m.reject(superseded, false)
		return
	}
	reason := rt.sessions.Post(r.Peer, sessionKey(r, m.lane), rt.nodes.open(r.Domain).stubID(), session.Message{
		Msg: m.msg, From: m.from, To: m.to, Size: m.size, Deadline: m.deadline, Response: m.response,
		Request: m.answerWithin > 0, Lazy: m.lazy, Sliding: m.sliding, Direct: r.Stay,
	})
	if reason != "" {
		m.reject(reason, false)
		return
	}
	m.timeoutReason = ""
	m.stopTimer() // the session enforces the deadline from here on
	rt.flights.add(m, r)
	if rt.sessions.Gone(r.Peer) {
		rt.lookups.watchOffline(m.to.Entity(), r.Peer)
	}
	if r.Direct {
		rt.peers.open(r.Peer).connectFor(m, r)
	}
}

func sessionKey(r *resolver.Route, lane string) session.Key {
	sets := [...]session.CarrierSet{
		relayOnly: session.Relay, anyPath: session.Relay | session.Direct, directOnly: session.Direct,
	}
	return session.Key{Set: sets[pathSetOf(r)], Lane: lane}
}

// follow reroutes a message whose recipient is no longer in the runtime that it was sent to.
func (rt *router) follow(m *message) {
	if m.flight == nil || m.to.Class() != address.Entity || m.moves > rt.numbers.Moves {
		m.reject("no-listener", false)
		return
	}
	// Queue the message before removing it from the in-flight counters, because removing the last message in flight
	// releases the lookup's queue.
	previous := m.peer
	m.peer = address.Address{}
	rt.lookups.holdMoved(m, previous, m.flight.pending() > 1)
	rt.flights.remove(m)
}

// routeAnew routes a message again that a node has discarded. It forgets the recipient's owner, so that the message
// waits for the node, or fails with it, like one that has never left.
func (rt *router) routeAnew(m *message) {
	m.detach()
	rt.resolver.Forget(m.to.Entity())
	m.resume()
}

// fallBackToPlain resends a message as JSON to a peer that does not support sessions.
func (rt *router) fallBackToPlain(m *message) {
	entity := m.to.Entity()
	if known, _ := rt.resolver.Known(entity); known.Runtime == m.peer {
		rt.resolver.Remember(entity, codeOK, m.peer, false)
	}
	m.detach()
	m.plain = true
	rt.nodes.open(m.to.Domain()).forward(m)
}

// recall takes back the queued messages to an entity that were routed to a runtime other than owner but have not
// entered a session. It returns them in the order of posting.
func (rt *router) recall(entity, owner address.Address) []*message {
	recalled := append(rt.policy.misrouted(entity, owner), rt.peers.misrouted(entity, owner)...)
	for _, m := range recalled {
		m.detach()
		m.stopTimer()
	}
	return sorted(recalled)
}

// logUnresolved records that a message found no route before its deadline.
func (rt *router) logUnresolved(m *message, reason string) {
	if r := *rt.resolve(m, nil); r.By == resolver.ByLookup {
		r.By = resolver.ByNone
		r.Reason = reason
		rt.routes.record(&m.envelope, &r, m.lookedUp)
	}
}

// explain reports how a message would be routed. If the recipient's owner is unknown, a registry lookup comes first.
func (rt *router) explain(ev *ExplanationAsked) {
	if rt.resolver.Route(ev.From, ev.To, ev.Wish == WishNever, false, nil).By == resolver.ByLookup {
		rt.lookups.explain(ev)
	} else {
		rt.routes.explain(ev, "")
	}
}
