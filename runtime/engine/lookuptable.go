package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// lookupTable finds out which runtime owns a name, for outgoing messages and for the senders of incoming ones.
//
// A name can move while messages are in flight to its previous owner. Those messages stay ahead of later ones. The
// session returns the messages that it has not sent, the previous owner refuses the rest, and the lookup holds all
// messages to the name until then. An offline runtime cannot refuse anything, so the messages that were sent to it
// count as possibly delivered.
type lookupTable struct {
	*env
	nodes   *nodeTable
	flights *flightTable
	senders *senderTable
	routes  *routeLog
	recall  func(entity, owner address.Address) []*message

	byEntity map[address.Address]*lookup
	windows  map[*nodeConn]*queryWindow
	changes  snapshot.List
}

// room returns how many more lookups may start. Lookups that verify senders do not count, because Numbers.Claims limits
// them separately.
func (t *lookupTable) room() int { return t.numbers.Lookups + t.senders.names() - len(t.byEntity) }

func (t *lookupTable) window(n *nodeConn) *queryWindow {
	if t.windows[n] == nil {
		t.windows[n] = new(queryWindow)
	}
	return t.windows[n]
}

func (t *lookupTable) empty() bool { return len(t.byEntity) == 0 }

// find returns and marks the lookup of an entity, or returns nil.
func (t *lookupTable) find(entity address.Address) *lookup {
	l := t.byEntity[entity]
	if l != nil {
		l.mark()
	}
	return l
}

// at returns and marks the lookups that ask a node, oldest first.
func (t *lookupTable) at(n *nodeConn) (list []*lookup) {
	for _, l := range inOrder(t.byEntity) {
		if l.node == n {
			l.mark()
			list = append(list, l)
		}
	}
	return list
}

// open finds or starts the lookup of an entity.
func (t *lookupTable) open(entity address.Address) *lookup {
	l := t.find(entity)
	if l == nil {
		l = t.create(entity)
		l.start()
	}
	return l
}

func (t *lookupTable) create(entity address.Address) *lookup {
	l := &lookup{timer: timer{id: t.ids.nextObject()}, table: t, entity: entity}
	l.node = t.nodes.open(entity.Domain())
	t.byEntity[entity] = l
	l.mark()
	return l
}

// hold queues a message until the owner of its recipient is known.
func (t *lookupTable) hold(m *message) { t.open(m.to.Entity()).hold(m) }

// holdBehindEarlier queues a message that has a route but would overtake earlier messages. It reports whether it took
// the message.
func (t *lookupTable) holdBehindEarlier(m *message, by resolver.By) bool {
	l := t.find(m.to.Entity())
	if l == nil || !l.blocks(m, by) {
		return false
	}
	l.hold(m)
	return true
}

// holdMoved queues a message that the previous owner's session has returned. The caller sets more if other messages to
// the entity are still in flight to that owner.
func (t *lookupTable) holdMoved(m *message, previous address.Address, more bool) {
	entity := m.to.Entity()
	if known, _ := t.resolver.Known(entity); known.Runtime == previous {
		t.resolver.Forget(entity)
	}
	l := t.open(entity)
	if more {
		l.draining = previous
	}
	l.hold(m)
}

// holdIfOffline queues the first message to an entity whose owner is offline, and asks the registry whether the entity
// has a new owner. It reports whether it took the message.
func (t *lookupTable) holdIfOffline(m *message, owner address.Address) bool {
	if !t.sessions.Gone(owner) {
		return false
	}
	entity := m.to.Entity()
	if l := t.find(entity); t.resolver.Recent(entity) || l != nil && l.offline == owner {
		return false // the registry has just answered, or a lookup already watches the entity
	}
	l := t.watchOffline(entity, owner)
	if l == nil || !l.node.isLive() {
		return false
	}
	l.query()
	l.hold(m)
	return true
}

// watchOffline watches for a new registration of an entity whose owner is offline. It returns nil if the entity cannot
// be looked up or the table is full.
func (t *lookupTable) watchOffline(entity, owner address.Address) *lookup {
	if entity.Class() != address.Entity || !t.resolver.MayUse(entity.Domain()) {
		return nil
	}
	l := t.find(entity)
	if l == nil {
		if t.room() <= 0 {
			return nil
		}
		l = t.create(entity)
	}
	l.offline = owner
	l.watch()
	if l.job == 0 && l.due == 0 {
		t.timers.set(l, t.now+t.numbers.Read) // in case the subscription is never confirmed
	}
	return l
}

// refresh queries the registry even if an answer is cached. The answer goes to the senderTable. If the node connection
// has failed for good, refresh refuses all claims to the entity instead.
func (t *lookupTable) refresh(entity address.Address) {
	node := t.nodes.open(entity.Domain())
	if node.failure() != "" {
		t.senders.refuseAll(entity)
	} else {
		t.open(entity).query()
	}
}

// explain answers an ExplanationAsked once the registry has answered, or at once if the node is disconnected.
func (t *lookupTable) explain(ev *ExplanationAsked) {
	l := t.open(ev.To.Entity())
	l.query()
	if l.job != 0 {
		l.explains = append(l.explains, *ev)
		return
	}
	l.endIfIdle()
	t.routes.explain(ev, l.failure())
}

// prefetch looks up the names that a peer claims to own. The claim is not trusted: only the registry's answer is
// cached.
func (t *lookupTable) prefetch(names []address.Address) {
	for i, a := range names {
		if i == t.numbers.Listed || len(t.byEntity) >= t.numbers.Lookups {
			return
		}
		_, known := t.resolver.Known(a.Entity())
		if !known && a.Class() == address.Entity && t.resolver.MayUse(a.Domain()) {
			t.open(a.Entity()).endIfIdle()
		}
	}
}

func (t *lookupTable) registrationChanged(ev *RegistrationNotified) {
	entity := ev.Address.Entity()
	t.resolver.Forget(entity)
	if l := t.find(entity); l != nil && ev.Status == "live" {
		l.reregistered = true
		l.query()
	}
}

// movedHere redirects pending messages to a new local endpoint. They stay ahead of messages that are posted later.
func (t *lookupTable) movedHere(endpoint address.Address) {
	if endpoint.Class() != address.Entity {
		return
	}
	entity := endpoint.Entity()
	recalled := t.recall(entity, address.Address{})
	previous := t.flights.previousOwner(entity, address.Address{})
	if t.byEntity[entity] == nil && previous.IsZero() {
		for _, m := range recalled {
			m.resume()
		}
		return
	}
	l := t.open(entity)
	l.enqueue(recalled...)
	if l.draining.IsZero() && !previous.IsZero() {
		l.drain(previous)
	}
	l.release()
}

// drained is called when the sessions with a peer have no more pending messages to an entity.
func (t *lookupTable) drained(entity, peer address.Address) {
	l := t.find(entity)
	if l == nil {
		return
	}
	if l.offline == peer {
		l.clearOffline()
	}
	if l.draining == peer {
		l.draining = address.Address{}
		if l.job == 0 {
			l.stopTimer() // do not make the held messages wait for the next poll
		}
		l.release()
	}
}

func (t *lookupTable) peerOffline(peer address.Address) {
	for _, entity := range t.flights.namesAt(peer) {
		if l := t.find(entity); l != nil && l.draining == peer {
			t.sessions.Moved(peer, entity)
		} else {
			t.watchOffline(entity, peer)
		}
	}
}

func (t *lookupTable) peerOnline(peer address.Address) {
	for _, l := range inOrder(t.byEntity) {
		if l.offline == peer {
			l.clearOffline()
		}
	}
}

func (t *lookupTable) nodeConnected(n *nodeConn) {
	for _, l := range t.at(n) {
		l.query()
	}
}

func (t *lookupTable) nodeSocketLost(n *nodeConn) {
	delete(t.windows, n)
	for _, l := range t.at(n) {
		l.watchJob = 0
		if l.job != 0 {
			l.endQuery()
			l.answerExplains()
		}
	}
}

func (t *lookupTable) nodeFailed(n *nodeConn) {
	for _, l := range t.at(n) {
		t.senders.refuseAll(l.entity)
		for _, m := range l.outgoing.list() {
			m.reject(n.failure(), n.failure() == superseded)
		}
		l.endIfIdle()
	}
}

func (t *lookupTable) endIfIdle(entity address.Address) {
	if l := t.find(entity); l != nil {
		l.endIfIdle()
	}
}

// restarted cancels all queries, and keeps only the lookups that outgoing messages need.
func (t *lookupTable) restarted() {
	clear(t.windows)
	for _, l := range inOrder(t.byEntity) {
		l.endQuery()
		l.watchJob = 0
		l.tries = 0
		l.code = 0
		l.explains = nil
		l.offline = address.Address{}
		l.endIfIdle()
	}
}

func (t *lookupTable) snapshot(c *snapshot.Codec, o *outbox) {
	all := func() []*lookup { return inOrder(t.byEntity) }
	key := func(l *lookup) uint64 { return keyIf(t.byEntity[l.entity] == l, l.id) }
	snapshot.Entries(c, &t.changes, len(t.byEntity), all, key, func(l *lookup) {
		if c.Reading() {
			l = &lookup{table: t}
		}
		snapshotNumbers(c, &l.id, &l.job, &l.watchJob, &l.tries, &l.code, &l.due)
		snapshotAddresses(c, &l.entity, &l.draining, &l.offline)
		snapshotFlags(c, &l.reregistered, &l.watching)
		t.nodes.snapshotRef(c, &l.node)
		l.outgoing.snapshot(c, o, l)
		if c.Since(8) {
			c.Bool(&l.queued)
		} else {
			t.senders.readFormat7(c)
		}
		snapshot.Slice(c, &l.explains, func(ev *ExplanationAsked) {
			c.Uint64(&ev.Job)
			snapshotAddresses(c, &ev.From, &ev.To)
			c.Byte((*uint8)(&ev.Wish))
		})
		if c.Reading() {
			t.byEntity[l.entity] = l
			t.timers.set(l, l.due)
			if l.job != 0 {
				t.window(l.node).restore(l)
			}
			t.jobs.expect(l.watchJob, l)
		}
	})
}
