package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// routeLog reports routing decisions to the host. It emits Routed when the route of a flow changes, and Explained on
// request.
type routeLog struct {
	*env
	peers *peerTable

	byFlow    map[flow]*loggedRoute
	lastRoute uint64 // number of the most recently seen route
	changes   snapshot.List
}

// flow identifies the messages that have the same sender, recipient and path preference.
type flow struct {
	from, to   address.Address
	preference Wish
}

// loggedRoute is the decision last reported for a flow.
type loggedRoute struct {
	id     uint64
	flow   flow
	by     resolver.By
	peer   address.Address
	reason string
	steps  resolver.Steps
}

func (r *loggedRoute) number() uint64 { return r.id }

// note remembers r as the latest route, and reports cheaply whether record needs to be called. That is always so while
// a direct connection is allowed but not live, because the reported reason can then change although the route does not.
func (l *routeLog) note(r *resolver.Route) bool {
	changed := r.Number != l.lastRoute
	l.lastRoute = r.Number
	return changed || r.Direct && r.Stub == 0
}

// record reports a decision if it differs from the last one for the flow.
func (l *routeLog) record(m *envelope, r *resolver.Route, lookedUp bool) {
	if l.config.Quiet || r.By == resolver.ByLookup || r.By == resolver.ByApplication {
		return
	}
	f := flow{m.from, m.to, m.preference}
	last := l.byFlow[f]
	reason, steps := l.describe(r)
	if last != nil && last.by == r.By && last.peer == r.Peer && last.reason == reason && last.steps == steps {
		return
	}
	if len(l.byFlow) >= l.numbers.Flows {
		clear(l.byFlow)
		l.changes = snapshot.List{}
	}
	if last != nil {
		l.changes.Mark(last.id, last)
	}
	next := &loggedRoute{l.ids.nextObject(), f, r.By, r.Peer, reason, steps}
	l.byFlow[f] = next
	l.changes.Mark(next.id, next)
	if lookedUp {
		steps = steps.Asked()
	}
	l.emit(&Routed{
		From: m.from, To: m.to, By: r.By.String(), Stub: r.Stub, Peer: r.Peer, Reason: reason, Steps: steps.List(),
	})
}

// describe returns the reason and routing steps to report for a route. It adjusts them if a backoff or limit currently
// prevents a direct connection.
func (l *routeLog) describe(r *resolver.Route) (reason string, steps resolver.Steps) {
	if r.Direct && !r.Only && l.peers.postponed(r.Peer) {
		return "not-now", r.Steps.Impossible()
	}
	return r.Reason, r.Steps
}

// explain emits Explained, based on the current state. lookupFailure is empty unless a registry lookup came first. In
// that case, it is the reason to report if the recipient's owner is still unknown.
func (l *routeLog) explain(ev *ExplanationAsked, lookupFailure string) {
	r := l.resolver.Route(ev.From, ev.To, ev.Wish == WishNever, false, nil)
	reason, steps := l.describe(r)
	switch {
	case r.By == resolver.ByLookup:
		reason = lookupFailure
	case lookupFailure != "":
		steps = steps.Asked()
	}
	x := &Explained{Job: ev.Job, By: r.By.String(), Peer: r.Peer, Reason: reason, Steps: steps.List()}
	switch r.By {
	case resolver.ByLocal:
		x.Path = "local"
	case resolver.ByNode, resolver.ByLookup:
		x.Path = "relay"
		x.Stub = l.resolver.Node(r.Domain)
	case resolver.BySession:
		x.Path = "relay"
		x.Stub = l.resolver.Node(r.Domain)
		if stub, direct, known := l.sessions.Path(r.Peer, sessionKey(r, "")); known {
			x.Path = pathName(direct)
			x.Stub = stub
		}
		// ExplanationAsked names no lane. If any bulk data to the peer uses the faster relay, report that path.
		if stub := l.sessions.FasterRelay(r.Peer); stub != 0 && r.Direct && !r.Only && !r.Stay {
			x.Path = "relay"
			x.Stub = stub
			x.Reason = session.Faster
		}
	}
	l.emit(x)
}

func pathName(direct bool) string {
	if direct {
		return "direct"
	}
	return "relay"
}

func (l *routeLog) restarted() { clear(l.byFlow) }

func (l *routeLog) snapshot(c *snapshot.Codec) {
	all := func() []*loggedRoute { return inOrder(l.byFlow) }
	key := func(r *loggedRoute) uint64 { return keyIf(l.byFlow[r.flow] == r, r.id) }
	snapshot.Entries(c, &l.changes, len(l.byFlow), all, key, func(r *loggedRoute) {
		if c.Reading() {
			r = &loggedRoute{}
		}
		c.Uint64(&r.id)
		snapshotAddresses(c, &r.flow.from, &r.flow.to)
		c.Byte((*uint8)(&r.flow.preference))
		c.Byte((*uint8)(&r.by))
		c.Address(&r.peer)
		c.String(&r.reason)
		c.Uint64((*uint64)(&r.steps))
		if c.Reading() {
			l.byFlow[r.flow] = r
		}
	})
}
