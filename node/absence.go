package node

import (
	"container/list"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	// reservedFor is how long a session without a socket keeps its share of the budget. Most runtimes return sooner.
	reservedFor = 5 * time.Second
	// departedReview is the interval at which the sessions of departed runtimes make way if memory is short.
	departedReview = time.Second
)

// An absence is the state of a session whose runtime has no socket. The session's lock guards it.
type absence struct {
	stopCaching func() bool
	names, end  *lag.Timer

	// The bytes that count as budget.DepartedClients instead. Both are 0 before reservedFor has passed.
	registry, subscriptions int
}

// afterGrace calls f when a runtime that is missed now has had so long to return.
func (n *Node) afterGrace(runtime address.Address, length time.Duration, f func()) *lag.Timer {
	return lag.Grace{Since: time.Now(), Length: length, Lag: n.sessionLag(runtime)}.Await(n.tasks.after, f)
}

// sessionLag returns the lag that delays a runtime's timers of Config.Clock. Lag is measured in real time, so it says
// nothing about another clock.
func (n *Node) sessionLag(runtime address.Address) lag.Source {
	if n.config.Clock != (systemClock{}) {
		return nil
	}
	return n.excuses.Extend(n.GraceExtension, lag.Runtime(runtime))
}

// away starts the timers for a runtime that has lost its socket. They turn the session into a cache, mark its registry
// entries disconnected, and end it.
func (s *session) away() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over || s.absence != nil {
		return
	}
	n := s.node
	// Only the budget bounds the number of sessions without a socket. If the budget refuses, the session ends at once
	// and the runtime must open a new one.
	err := n.config.Budget.Reserve(budget.Registry, absentSessionCost, 0)
	if err != nil {
		n.tasks.after(0, func() {
			n.registry.Absent(s.route.url)
			n.routes.forget(s)
		})
		return
	}
	a := new(absence)
	s.absence = a
	a.stopCaching = n.tasks.after(reservedFor, func() { s.cache(a) })
	a.names = n.afterGrace(s.route.url, n.config.Limits.AbsentAfter, func() { s.depart(a) })
	a.end = n.afterGrace(s.route.url, n.config.Limits.ForgetAfter, func() { n.routes.forget(s) })
}

// cache stops the session's memory from causing refusals.
func (s *session) cache(a *absence) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.absence != a || a.registry > 0 {
		return
	}
	a.registry = absentSessionCost
	for allocated, key := range s.allocated {
		a.registry += addressCost(allocated) + len(key)
	}
	for subscribed := range s.subs {
		a.subscriptions += addressCost(subscribed)
	}
	a.moveToCache(s.node.config.Budget, 1)
}

// moveToCache moves the session's memory into (1) or out of (-1) the cache.
func (a *absence) moveToCache(memory *budget.Budget, sign int) {
	memory.Release(budget.Registry, sign*a.registry)
	memory.Release(budget.Subscriptions, sign*a.subscriptions)
	memory.Charge(budget.DepartedClients, sign*(a.registry+a.subscriptions))
}

// depart marks the runtime's entries disconnected. From then on, the session ends early if its memory is needed.
func (s *session) depart(a *absence) {
	s.node.registry.Absent(s.route.url)
	s.cache(a)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.absence == a {
		s.node.departed.add(s)
	}
}

// present undoes away.
func (s *session) present() {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.absence
	if a == nil {
		return
	}
	s.absence = nil
	a.stopCaching()
	a.names.Stop()
	a.end.Stop()
	s.node.departed.remove(s)
	a.moveToCache(s.node.config.Budget, -1)
	s.node.config.Budget.Release(budget.Registry, absentSessionCost)
}

// departedSessions lists the sessions of departed runtimes, and ends the oldest while they take too much memory.
type departedSessions struct {
	node *Node

	mu        sync.Mutex // may be taken while a session's lock is held
	sessions  list.List  // oldest first
	reviewDue bool
}

func (d *departedSessions) add(s *session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s.departure = d.sessions.PushBack(s)
	d.scheduleReview()
}

func (d *departedSessions) remove(s *session) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if s.departure != nil {
		d.sessions.Remove(s.departure)
		s.departure = nil
	}
}

// scheduleReview starts the timer, if it is needed. mu is held.
func (d *departedSessions) scheduleReview() {
	if !d.reviewDue && d.sessions.Len() > 0 && d.node.config.Budget != nil {
		d.reviewDue = true
		d.node.tasks.after(departedReview, d.review)
	}
}

func (d *departedSessions) review() {
	for d.node.config.Budget.Excess(budget.DepartedClients) > 0 {
		s := d.takeOldest()
		if s == nil {
			break
		}
		d.node.routes.forget(s)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reviewDue = false
	d.scheduleReview()
}

// takeOldest returns nil if there is no session.
func (d *departedSessions) takeOldest() *session {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sessions.Len() == 0 {
		return nil
	}
	s := d.sessions.Remove(d.sessions.Front()).(*session)
	s.departure = nil
	return s
}
