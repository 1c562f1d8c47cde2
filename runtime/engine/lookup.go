package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/resolver"
	"github.com/hyroute/hyroute/runtime/session"
)

// lookup queries the registry about one entity, one query at a time, and holds what depends on the answer.
type lookup struct {
	timer // the deadline of the query, or the next retry
	table *lookupTable

	entity address.Address
	node   *nodeConn
	job    uint64 // of the open query
	queued bool   // that query waits in the queryWindow
	tries  uint64
	code   uint64 // of the last answer

	watching     bool            // subscribed to <entity>/registration
	watchJob     uint64          // of that subscription, until it is confirmed
	reregistered bool            // the subscription reported the entity live, so its owner is online
	draining     address.Address // previous owner, whose session still has earlier messages
	offline      address.Address // owner that is offline

	outgoing sendQueue
	explains []ExplanationAsked
}

func (l *lookup) sentTo() *nodeConn { return l.node }

// start sends the first query, or waits for a cached answer to expire.
func (l *lookup) start() {
	known, ok := l.table.resolver.Known(l.entity)
	if !ok || !l.node.isLive() {
		l.query()
		return
	}
	if l.code = known.Code; l.code == codeNotFound {
		l.watch()
	}
	l.table.timers.set(l, known.Until)
}

func (l *lookup) watch() {
	if !l.watching {
		l.watching = true
		l.watchJob = l.node.watch(l, l.entity.Join("registration"))
	}
}

// query asks the registry, unless a query is open. While the node is down, its reconnect does so.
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

// queryIfAwaited queries if messages wait and no retry is scheduled.
func (l *lookup) queryIfAwaited() {
	if l.awaited() && l.due == 0 {
		l.query()
	}
}

func (l *lookup) endQuery() {
	l.job, l.queued = 0, false
	l.stopTimer()
}

func (l *lookup) timeout() {
	if l.job == 0 {
		l.query()
	} else {
		l.table.jobs.answer(&RegistryAnswered{Job: l.job}) // code 0: no answer
	}
}

func (l *lookup) answered(a *RegistryAnswered) {
	if a.Job == l.job {
		l.endQuery()
		l.table.window(l.node).done()
		l.apply(a)
		l.answerExplains()
		l.pollIfOffline()
		return
	}
	// The subscription is confirmed. The entity may have registered just before it took effect.
	l.watchJob = 0
	if l.table.byEntity[l.entity] == l && l.watching {
		l.query()
	}
}

// apply caches the answer to a query, and releases what waited or schedules a retry.
func (l *lookup) apply(a *RegistryAnswered) {
	t := l.table
	if a.Code == codeOK && address.IsRuntimeID(l.entity.ID()) && a.Runtime.ID() != l.entity.ID() {
		a = &RegistryAnswered{Code: codePinMismatch} // the name is derived from a key, whatever the node says
	}
	if a.Code != codeOK && !l.offline.IsZero() && !t.senders.awaits(l.entity) && l.draining.IsZero() {
		// The entity is only being watched. A restarted registry does not know it yet, so keep the cached entry.
		if known, _ := t.resolver.Known(l.entity); known.Runtime == l.offline || l.outgoing.empty() {
			l.release()
			return
		}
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
		if !l.outgoing.empty() && l.code == codeNotFound {
			l.watch()
		}
		l.retryLater()
	}
}

// pollIfOffline keeps asking while messages are in flight to an offline owner. The subscription reports a new owner
// sooner, but it or its notification can be lost.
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

// failure is the error code for a message that waited here until its deadline.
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

// blocks reports whether m, sent now, would overtake earlier messages.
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

// hold queues a message, or rejects it if waiting is pointless or there is no room.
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
			l.query() // the name may have moved since that answer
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
	l.outgoing.remove(m)
	l.endIfIdle()
}

// drain holds new messages until those in flight to the previous owner are back.
func (l *lookup) drain(previous address.Address) {
	l.draining, l.code = previous, 0
	l.table.sessions.Moved(previous, l.entity)
}

// release routes the outgoing messages again, in order, if they now have somewhere to go.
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
	l.offline = address.Address{}
	l.endIfIdle()
}

func (l *lookup) awaited() bool { return !l.outgoing.empty() || l.table.senders.awaits(l.entity) }

func (l *lookup) endIfIdle() {
	if l.job == 0 && !l.awaited() && l.draining.IsZero() && l.offline.IsZero() {
		l.end()
	}
}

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
