package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// peerTable holds the direct connections to other runtimes, and decides which to open and accept.
type peerTable struct {
	*env
	nodes      *nodeTable
	flights    *flightTable
	localNames func() []address.Address

	byPeer   map[address.Address]*peerConn
	byStub   map[uint64]*peerConn
	holding  map[address.Address]*peerConn // the entries whose backlog has messages
	last     *peerConn                     // the entry that open returned last, as a cache
	offers   []*peerConn                   // connections whose offer is sent at the end of this Step
	active   int                           // number of connections that are not idle
	accepted []uint64                      // times of the offers accepted in the last minute
	changes  snapshot.List
}

// find returns and marks the entry for a peer, or returns nil.
func (t *peerTable) find(peer address.Address) *peerConn { return marked(t.byPeer[peer]) }

// findStub is find for the stub of an attempt or connection.
func (t *peerTable) findStub(stub uint64) *peerConn { return marked(t.byStub[stub]) }

func marked(p *peerConn) *peerConn {
	if p != nil {
		p.mark()
	}
	return p
}

// all returns and marks all entries, oldest first.
func (t *peerTable) all() []*peerConn {
	all := inOrder(t.byPeer)
	for _, p := range all {
		p.mark()
	}
	return all
}

// open finds or creates the entry for a peer, and marks it.
func (t *peerTable) open(peer address.Address) *peerConn {
	p := t.last
	if p == nil || p.peer != peer {
		p = t.byPeer[peer]
	}
	if p == nil {
		if len(t.byPeer) >= t.numbers.Peerings {
			t.evict()
		}
		p = &peerConn{timer: timer{id: t.ids.nextObject()}, table: t, peer: peer}
		p.backlog.conn = p
		t.byPeer[peer] = p
	}
	t.last = p
	p.mark()
	return p
}

// evict forgets the older half of the unused entries.
func (t *peerTable) evict() {
	var unused []*peerConn
	for _, p := range t.all() {
		if p.phase == idle && !p.awaitsNode && p.backlog.queue.empty() {
			unused = append(unused, p)
		}
	}
	for _, p := range unused[:(len(unused)+1)/2] {
		delete(t.byPeer, p.peer)
	}
}

// postponed reports whether a backoff, the connection limit or the peer's lack of WebRTC prevents an attempt now.
func (t *peerTable) postponed(peer address.Address) bool {
	p := t.byPeer[peer]
	if p != nil && p.phase != idle {
		return false
	}
	if t.sessions.RelayOnly(peer) {
		return true
	}
	if p == nil {
		return false
	}
	_, _, holdDown := t.sessions.Channels(peer)
	return t.now < max(p.retryAt, holdDown) || p.noPath.active(t.now) || t.active >= t.numbers.Connections
}

// hold passes a message that must not enter its session yet to the peer's backlog. It reports whether the backlog took
// the message.
func (t *peerTable) hold(m *message, r *resolver.Route) bool {
	if r.Wait || r.Only {
		t.open(r.Peer).noPath.skip(t.now) // the long backoff applies only to messages that can use the relay instead
	}
	return (t.flights.anyStale() || r.Wait || len(t.holding) > 0) && t.open(r.Peer).backlog.hold(m, r)
}

// releaseReady routes held messages again if their wait may be over, and reports whether it released any.
func (t *peerTable) releaseReady() (released bool) {
	staleFinished := t.flights.takeStaleFinished()
	if len(t.holding) == 0 {
		return false
	}
	for _, p := range inOrder(t.holding) {
		if b := &p.backlog; !b.queue.empty() && (staleFinished || b.awaitsConn && (p.usable() || !p.expected())) {
			b.release()
			released = true
		}
	}
	return released
}

// misrouted returns the held messages to an entity that are routed to a runtime other than owner. Their order is not
// deterministic, so the caller must sort them.
func (t *peerTable) misrouted(entity, owner address.Address) (list []*message) {
	for _, p := range t.holding {
		if p.peer != owner {
			list = p.backlog.queue.appendFor(list, entity)
		}
	}
	return list
}

// sendOffers emits DialPeer for the offers that are due. It runs at the end of a Step so that the host sends messages
// first, because creating a connection takes the host longer.
func (t *peerTable) sendOffers() {
	for _, p := range t.offers {
		if p.offerDue {
			p.offerDue = false
			t.emit(&DialPeer{Stub: p.stub, Peer: p.peer, Attempt: p.attempt})
		}
	}
	clear(t.offers)
	t.offers = t.offers[:0]
}

func (t *peerTable) signalReceived(ev *SignalReceived) {
	if !ev.Peer.IsRuntime() || ev.Peer == t.config.Runtime || ev.Attempt == 0 {
		return
	}
	switch p := t.find(ev.Peer); {
	case ev.Kind == "offer":
		t.offerReceived(p, ev.Peer, ev.Attempt)
	case p == nil:
	case p.attempt == ev.Attempt:
		p.signalled(ev.Kind)
	case p.held.attempt == ev.Attempt && ev.Kind == "bye":
		p.endHeldOffer()
	}
}

// offerReceived answers, holds or refuses an offer. p is the peer's entry, or nil. If no policy rule applies, only a
// trusted peer gets an answer.
func (t *peerTable) offerReceived(p *peerConn, peer address.Address, attempt uint64) {
	if p != nil && p.hasEnded(attempt) {
		t.emit(&Signal{Peer: peer, Kind: "bye", Attempt: attempt})
		return
	}
	if t.mayConnect(peer) {
		p = t.open(peer)
		if !t.resolver.Welcomes(peer, p.trusted || p.phase != idle) {
			p.holdOffer(attempt)
			return
		}
		admitted := t.admit(p)
		if admitted {
			p.answer(attempt)
			return
		}
	}
	t.emit(&Signal{Peer: peer, Kind: "refuse", Attempt: attempt})
}

// messageAccepted trusts a peer whose message a listener has accepted.
func (t *peerTable) messageAccepted(peer address.Address) {
	if t.config.Direct && !peer.IsZero() {
		t.open(peer).trust()
	}
}

// mayConnect reports whether the host and the policy allow a direct connection to a peer that is trusted.
func (t *peerTable) mayConnect(peer address.Address) bool {
	domain := peer.Domain()
	return t.config.Direct && t.resolver.Welcomes(peer, true) && t.resolver.MayUse(domain) && !t.nodes.superseded(domain)
}

// admit counts a connection that a peer has offered against the connection and rate limits, and reports whether they
// allow it.
func (t *peerTable) admit(p *peerConn) bool {
	switch {
	case p.phase != idle:
		return true
	case t.active >= t.numbers.Connections:
		return false
	}
	for len(t.accepted) > 0 && t.accepted[0]+60_000 <= t.now {
		t.accepted = t.accepted[1:]
	}
	if len(t.accepted) >= t.numbers.PerMinute {
		return false
	}
	t.accepted = append(t.accepted, t.now)
	return true
}

func (t *peerTable) stubChanged(ev *StubChanged) {
	switch p := t.findStub(ev.Stub); {
	case p == nil:
	case ev.Status == StatusLive && p.phase != connected:
		p.opened()
	case ev.Status == StatusDisconnected || ev.Status == StatusFailed:
		reason := ev.Reason
		if reason == "" {
			reason = "closed"
		}
		p.signal("bye")
		p.fail(reason)
	}
}

// closeSurplus closes a connection that the session layer no longer wants.
func (t *peerTable) closeSurplus(stub uint64) {
	if p := t.findStub(stub); p != nil {
		p.signal("bye")
		p.fail("surplus")
	} else {
		t.emit(&CloseStub{Stub: stub})
	}
}

func (t *peerTable) restartICE(stub uint64) {
	p := t.findStub(stub)
	if p == nil {
		return
	}
	p.endFinishedRestart()
	if !p.restarting() {
		p.restartICE()
	}
}

func (t *peerTable) pathChanged(a *session.Preferred) {
	if p := t.byPeer[a.Peer]; p != nil && p.stub != 0 {
		t.resolver.SetPeer(a.Peer, resolver.PeerStub{Stub: p.stub, Live: a.Direct || a.Reason == session.Faster})
	}
	t.emit(&PathChanged{Peer: a.Peer, Session: a.Session, Stub: a.Stub, Path: pathName(a.Direct), Reason: a.Reason})
}

// presenceChanged stops dialling a peer that is offline, and dials again when it returns.
func (t *peerTable) presenceChanged(peer address.Address, online bool) {
	switch p := t.find(peer); {
	case p == nil || p.refused:
	case !online && p.phase == dialing:
		p.withdrawOffer()
		p.fail("no-such-runtime")
	case online && p.sentTo && p.phase == idle:
		p.retryAt = min(p.retryAt, t.now)
		p.noPath = noPathPause{}
		p.connect()
	}
}

// advertise tells connected peers about a newly registered name.
func (t *peerTable) advertise(name address.Address) {
	for _, p := range inOrder(t.byStub) {
		if p.phase == connected {
			p.mark()
			p.advertise(name)
		}
	}
}

func (t *peerTable) nodeConnected(n *nodeConn) {
	for _, p := range t.all() {
		switch {
		case !n.serves(p.peer.Domain()):
		case p.awaitsNode:
			p.noPath = noPathPause{}
			p.connect()
		case p.phase != connected:
			p.redial() // a new socket is often the only sign of a new network
		default:
			p.endFinishedRestart()
			if p.restarting() {
				p.requestRestart() // the last request may have been lost with the socket
			}
		}
	}
}

// networkChanged restarts ICE on open connections and redials pending or failed ones at once. Traffic uses the relay
// meanwhile.
func (t *peerTable) networkChanged() {
	for _, p := range t.all() {
		if !p.refused {
			p.retryAt = min(p.retryAt, t.now)
		}
		if p.phase == connected {
			p.restartICE()
		} else {
			p.redial()
		}
	}
}

// policyChanged closes the connections that the new policy forbids, and routes all held messages again.
func (t *peerTable) policyChanged() {
	for _, p := range t.all() {
		if p.phase != idle && !t.resolver.Welcomes(p.peer, true) {
			p.disconnect()
			p.backOff(true)
		}
		p.backlog.release()
	}
}

func (t *peerTable) closeSuperseded() {
	for _, p := range t.all() {
		if t.nodes.superseded(p.peer.Domain()) {
			p.disconnect()
		}
	}
}

func (t *peerTable) close() {
	for _, p := range t.all() {
		p.disconnect()
	}
}

// restarted forgets all connections. Peers with pending messages are dialled again once their node is connected.
func (t *peerTable) restarted() {
	busy := t.flights.busyPeers()
	clear(t.byStub)
	t.active = 0
	for _, p := range t.byPeer {
		if p.phase != idle {
			p.rememberAttempt(p.attempt)
		}
		p.backlog.timedOut = false
		*p = peerConn{
			timer: timer{id: p.id}, table: t, peer: p.peer, ended: p.ended, sentTo: p.sentTo, backlog: p.backlog,
			trusted: p.trusted, awaitsNode: p.sentTo && busy[p.peer] || !p.backlog.queue.empty(),
		}
	}
}

func (t *peerTable) snapshot(c *snapshot.Codec, o *outbox) {
	all := func() []*peerConn { return inOrder(t.byPeer) }
	key := func(p *peerConn) uint64 { return keyIf(t.byPeer[p.peer] == p, p.id) }
	snapshot.Entries(c, &t.changes, len(t.byPeer), all, key, func(p *peerConn) {
		if c.Reading() {
			p = &peerConn{table: t}
		}
		p.snapshot(c, o)
		if !c.Reading() {
			return
		}
		p.backlog.conn = p
		t.byPeer[p.peer] = p
		t.timers.set(p, p.due)
		p.backlog.changed()
		if p.phase != idle {
			t.active++
		}
		if p.stub != 0 {
			t.byStub[p.stub] = p
		}
	})
	snapshot.Slice(c, &t.accepted, c.Uint64)
}
