package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
)

// lookup finds the owner of one entity in the registry, with at most one query open at a time. It holds the outgoing
// messages and the explanation requests that depend on the answer.
type lookup struct {
	timer // the timeout of the open query, or the next retry
	table *lookupTable

	entity address.Address
	node   *nodeConn
	job    uint64 // job number of the open query; 0 if none is open
	queued bool   // the open query still waits in the queryWindow
	tries  uint64 // retries so far, for the backoff
	code   uint64 // status code of the last answer

	watching     bool            // subscribed to <entity>/registration
	watchJob     uint64          // job number of that subscription, until the node confirms it
	reregistered bool            // the subscription reported the entity live, so its owner is online
	draining     address.Address // previous owner, whose session still has earlier messages
	offline      address.Address // owner that is offline; the lookup watches for a new owner

	outgoing sendQueue
	explains []ExplanationAsked
}

func (l *lookup) mark()             { l.table.changes.Mark(l.id, l) }
func (l *lookup) sentTo() *nodeConn { return l.node }

// start sends the first query. If an answer is cached and the node is connected, it waits for that answer to expire.
func (l *lookup) start() {
	known, ok := l.table.resolver.Known(l.entity)
	if !ok || !l.node.isLive() {
		l.query()
		return
	}
	l.code = known.Code
	if l.awaitsRegistration() {
		l.watch()
	}
	l.table.timers.set(l, known.Until)
}

// awaitsRegistration reports whether the last answer holds until the entity registers, or its runtime returns.
func (l *lookup) awaitsRegistration() bool { return l.code == codeNotFound || l.code == codeOffline }

// watch subscribes to changes of the entity's registry entry, unless the lookup is already subscribed.
func (l *lookup) watch() {
	if !l.watching {
		l.watching = true
		l.watchJob = l.node.watch(l, l.entity.Join("registration"))
	}
}

// query asks the registry, unless a query is already open. While the node is disconnected, query sends nothing;
// lookupTable.nodeConnected calls it again after the reconnect.
func (l *lookup) query() {
	if l.job != 0 {
		return
	}
	l.stopTimer()
	if t := l.table; l.node.isLive() {
		l.job = t.jobs.start(nil)
		t.window(l.node).add(l)
	}
}

// queryIfAwaited queries the registry if messages are waiting for an answer and no retry is scheduled.
func (l *lookup) queryIfAwaited() {
	if l.awaited() && l.due == 0 {
		l.query()
	}
}

func (l *lookup) querying() bool { return l.job != 0 }

func (l *lookup) endQuery() {
	l.job = 0
	l.queued = false
	l.stopTimer()
}

func (l *lookup) timeout() {
	if l.job == 0 {
		l.query()
		return
	}
	postponed := l.table.awaitNode(l, l.table.numbers.Read)
	if !postponed {
		l.table.jobs.answer(&RegistryAnswered{Job: l.job}) // status code 0 stands for a timeout
	}
}

// answered handles the node's answer to either the open query or the subscription.
func (l *lookup) answered(a *RegistryAnswered) {
	if a.Job == l.job {
		l.endQuery()
		l.table.window(l.node).done()
		l.apply(a)
		l.answerExplains()
		l.pollIfOffline()
		return
	}
	// The node has answered the subscription. Query again, because the entity may have registered just before the
	// subscription took effect.
	l.watchJob = 0
	if l.table.byEntity[l.entity] == l && l.watching {
		l.query()
	}
}

// apply caches the answer to a query. It then releases or rejects the waiting messages, or schedules a retry.
func (l *lookup) apply(a *RegistryAnswered) {
	t := l.table
	if a.Code == codeOK && address.IsRuntimeID(l.entity.ID()) && a.Runtime.ID() != l.entity.ID() {
		// A name that is derived from a key belongs to the runtime with that key, whatever the node says.
		a = &RegistryAnswered{Code: codePinMismatch}
	}
	if l.keepsOwner(a.Code) {
		l.release()
		return
	}
	lastOwner := t.resolver.Stale(l.entity).Runtime
	t.resolver.Remember(l.entity, a.Code, a.Runtime, a.Sessions)
	known := t.resolver.Stale(l.entity)
	l.code = known.Code
	if !known.Runtime.IsZero() {
		if l.reregistered {
			l.reregistered = false
			t.sessions.PeerBack(known.Runtime)
		}
		t.senders.answered(l.entity, known.Runtime, l.code)
		l.release()
		return
	}
	if l.code == codeNotFound || l.code == codePinMismatch { // any other failure leaves the name with its last owner
		lastOwner = address.Address{}
	}
	t.senders.answered(l.entity, lastOwner, l.code)
	switch {
	case l.draining.IsZero() && !l.awaited():
		l.endIfIdle()
	case l.draining.IsZero() && l.hasLocalRecipient():
		l.release()
	case l.code == codePinMismatch && !l.outgoing.empty():
		for _, m := range l.outgoing.list() {
			m.reject(l.failure(), false)
		}
	default:
		if !l.outgoing.empty() && l.awaitsRegistration() {
			l.watch()
		}
		l.retryLater()
	}
}

// keepsOwner reports whether a failed query leaves the cached entry as it is.
func (l *lookup) keepsOwner(code uint64) bool {
	t := l.table
	if code == codeOK || t.senders.awaits(l.entity) || !l.draining.IsZero() {
		return false
	}
	known, _ := t.resolver.Known(l.entity)
	if l.offline.IsZero() {
		// The owner was heard while the query was open, on a direct path, before its socket to the node is back.
		return code == codeOffline && !known.Runtime.IsZero() && !t.sessions.Gone(known.Runtime)
	}
	// The lookup is only watching an offline owner. A registry that has just restarted does not know the entity yet.
	return known.Runtime == l.offline || l.outgoing.empty()
}

// pollIfOffline schedules another query while messages are in flight to an offline owner. The subscription reports a
// new owner sooner, but the subscription or its notification can be lost.
func (l *lookup) pollIfOffline() {
	if l.table.byEntity[l.entity] == l && !l.offline.IsZero() && l.job == 0 && l.due == 0 {
		l.retryLater()
	}
}

func (l *lookup) retryLater() {
	t := l.table
	t.timers.set(l, t.now+backoff(t.numbers.Again, l.tries, t.numbers.AgainMost))
	l.tries++
}

func (l *lookup) answerExplains() {
	explains := l.explains
	l.explains = nil
	for i := range explains {
		l.table.routes.explain(&explains[i], l.failure())
	}
}

// failure returns the error code for a message that waited for this lookup until its deadline.
func (l *lookup) failure() string {
	switch {
	case !l.node.isLive():
		return "no-message-node"
	case l.code == codeNotFound:
		return "not-found"
	case l.code == codeOffline:
		return "no-such-runtime"
	case l.code == codePinMismatch:
		return "pin-mismatch"
	}
	return "no-answer"
}

// blocks reports whether m would overtake earlier messages to the entity if it were sent at once.
func (l *lookup) blocks(m *message, by resolver.By) bool {
	if by != resolver.BySession && by != resolver.ByLocal {
		return false
	}
	for _, earlier := range l.outgoing.list() {
		if by == resolver.BySession || earlier.to == m.to {
			return true
		}
	}
	return !l.draining.IsZero()
}

func (l *lookup) hasLocalRecipient() bool {
	for _, m := range l.outgoing.list() {
		if l.table.resolver.Listens(m.to) {
			return true
		}
	}
	return false
}

// hold queues a message. It rejects the message instead if it is too big, if the node connection has failed for good,
// or if a limit is reached.
func (l *lookup) hold(m *message) {
	switch t := l.table; {
	case m.size > t.numbers.Session.Largest+session.Preface:
		m.reject("too-big", false)
	case l.node.failure() != "":
		m.reject(l.node.failure(), false)
	case l.outgoing.full(m, &t.numbers) || t.room() < 0:
		m.reject("too-many", false)
	default:
		l.enqueue(m)
		if l.code == codeOK || l.code == codePinMismatch {
			l.query() // the name may have moved since the last answer
		}
	}
	l.endIfIdle()
}

func (l *lookup) enqueue(messages ...*message) {
	for _, m := range messages {
		l.outgoing.add(m)
		m.waitIn(l, m.deadline, "")
	}
}

func (l *lookup) remove(m *message) {
	l.mark()
	l.outgoing.remove(m)
	l.endIfIdle()
}

// drain asks the sessions with the previous owner to return their messages to the entity. The lookup holds new messages
// until those earlier ones have been returned or settled.
func (l *lookup) drain(previous address.Address) {
	l.draining = previous
	l.code = 0
	l.table.sessions.Moved(previous, l.entity)
}

// release routes the held messages again, in order, if the entity has a known owner or a local listener. It does
// nothing while a query is open or the previous owner is draining.
func (l *lookup) release() {
	if !l.draining.IsZero() || l.job != 0 {
		return
	}
	t := l.table
	known, _ := t.resolver.Known(l.entity)
	owner := known.Runtime
	if !owner.IsZero() {
		l.enqueue(t.recall(l.entity, owner)...)
		if previous := t.flights.previousOwner(l.entity, owner); !previous.IsZero() {
			l.drain(previous)
			return
		}
		if l.offline != owner && !t.senders.awaits(l.entity) {
			l.end()
		}
	}
	if !owner.IsZero() || l.hasLocalRecipient() {
		for _, m := range l.outgoing.take() {
			m.resumeAfterLookup()
		}
	}
	l.endIfIdle()
	l.queryIfAwaited()
}

func (l *lookup) clearOffline() {
	l.mark()
	l.offline = address.Address{}
	l.endIfIdle()
}

// awaited reports whether outgoing messages, or incoming messages with an unverified sender, wait for this lookup.
func (l *lookup) awaited() bool { return !l.outgoing.empty() || l.table.senders.awaits(l.entity) }

func (l *lookup) endIfIdle() {
	if l.job == 0 && !l.awaited() && l.draining.IsZero() && l.offline.IsZero() {
		l.end()
	}
}

// end removes the lookup from its table, and cancels its subscription.
func (l *lookup) end() {
	if l.table.byEntity[l.entity] != l {
		return
	}
	delete(l.table.byEntity, l.entity)
	l.stopTimer()
	if l.watching {
		l.watching = false
		l.node.unwatch(l.entity.Join("registration"))
	}
}
