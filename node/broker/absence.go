package broker

import (
	"cmp"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// SetAbsent implements Queue.
func (q *queue) SetAbsent(absent bool) bool {
	if q.entry != nil {
		return false
	}
	q.tables.mu.RLock()
	cost := q.absence.emptyCost()
	q.tables.mu.RUnlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	if absent && !q.deleted {
		q.absence.begin(cost)
	} else {
		q.absence.end()
	}
	return !q.deleted
}

// An absence counts a subscription's memory as budget.AbsentSubscribers, and keeps its messages out of its user's
// storage quota. The queue's lock guards it, except for reads of the atomic fields.
type absence struct {
	q         *queue
	active    atomic.Bool
	size      atomic.Int64 // with the whole cost of shared bodies
	fixed     int          // see emptyCost
	consumers int          // their cost when the absence began
	quota     int          // what its messages would count against the quota
}

// emptyCost returns the cost of the queue and its bindings or address. The broker's lock is held.
func (a *absence) emptyCost() int {
	q := a.q
	if !q.destination.Temporary {
		return queueOverhead + q.bindings.memory()
	}
	_, cost := q.cost()
	if addr := q.tables.addresses.find(q.destination); addr != nil {
		cost += addr.cost()
	}
	return cost
}

func (a *absence) begin(emptyCost int) {
	if a.active.Load() {
		return
	}
	a.active.Store(true)
	a.fixed = emptyCost
	a.consumers = a.q.consumers.count() * consumerOverhead
	a.moveFixed(1)
	for _, d := range a.deliveries() {
		a.add(&d.charge, d.Message)
	}
	a.q.capacity.wake() // it no longer refuses publishers
	a.q.resources.absentees.add(a, a.owner())
}

// owner returns the subscriber's user, or else its client.
func (a *absence) owner() string {
	owner := a.q.billing.user()
	for c := range a.q.consumers.all() {
		owner = cmp.Or(owner, c.options.Origin)
	}
	return owner
}

func (a *absence) end() {
	if !a.active.Load() {
		return
	}
	q := a.q
	a.active.Store(false)
	a.moveFixed(-1)
	for _, d := range a.deliveries() {
		if d.charge.absent {
			a.remove(&d.charge, d.Message)
			d.charge.usage = q.billing.charge(q.billing.quotaKeyOf(d.Message), d.Message)
		}
	}
	q.resources.absentees.remove(a)
}

func (a *absence) deliveries() []*Delivery {
	all := append(a.q.backlog.all(), a.q.delayed.sorted()...)
	for c := range a.q.consumers.all() {
		all = c.held.appendTo(all)
	}
	return all
}

// adjust lets a message into an absent subscription whatever the budget says. The quota still limits its size.
func (a *absence) adjust(r *journal.Request) {
	if a.active.Load() {
		r.BeyondBudget = true
		r.Quota += a.quota
	}
}

// overflows reports whether the subscription must lose a message.
func (a *absence) overflows() bool { return a.q.resources.absentees.overflows(a.size.Load()) }

// put adds a message that was sent to an absent client's temporary queue, or drops it if there is no room.
func (a *absence) put(m *Message) {
	q := a.q
	err := budget.ErrExceeded
	overflows := a.overflows()
	if !overflows {
		err = q.capacity.check(q.capacity.limits(), allowance{}, m)
	}
	if err == nil {
		p := direct(q, m)
		err = p.admit(p.request())
	}
	if err != nil {
		q.countDrop(dropReason(err), m)
	}
}

// add takes over a message's charge.
func (a *absence) add(c *charge, m *Message) {
	if c.absent {
		return
	}
	c.absent = true
	c.usage.Release(m.quotaSize())
	c.usage = nil
	a.moveMessage(c, m, 1)
}

// remove gives a message's memory back to the ordinary budget.
func (a *absence) remove(c *charge, m *Message) {
	if c.absent {
		c.absent = false
		a.moveMessage(c, m, -1)
	}
}

// moveMessage moves a message's memory into (1) or out of (-1) the cache. A shared body is there for as long as any
// absent subscription holds it.
func (a *absence) moveMessage(c *charge, m *Message, sign int) {
	a.quota += sign * m.quotaSize()
	a.grow(sign * m.quotaSize())
	a.move(budget.Messages, sign*c.cost)
	if c.share == nil {
		return
	}
	holders := c.share.absentHolders.Add(int32(sign))
	if holders == 0 || holders == 1 && sign > 0 {
		a.move(c.share.kind, sign*c.share.cost)
	}
}

func (a *absence) moveFixed(sign int) {
	a.grow(sign * a.fixed)
	kind, _ := a.q.cost()
	a.move(kind, sign*a.fixed)
	a.move(budget.Clients, sign*a.consumers)
}

func (a *absence) move(from budget.Kind, bytes int) {
	a.q.resources.budget.Release(from, bytes)
	a.q.resources.budget.Charge(budget.AbsentSubscribers, bytes)
}

func (a *absence) grow(bytes int) {
	a.size.Add(int64(bytes))
	a.q.resources.absentees.size.Add(int64(bytes))
}

// cachedSize implements cached.
func (a *absence) cachedSize() int64 { return a.size.Load() }

// evict implements cached. It deletes the queue, and the address of a temporary one, so that its owner can create it
// again.
func (a *absence) evict(int64) {
	q := a.q
	if !a.active.Load() {
		return
	}
	if !q.destination.Temporary {
		q.Delete()
		return
	}
	q.tables.mu.Lock()
	defer q.tables.mu.Unlock()
	if addr := q.tables.addresses.find(q.destination); addr != nil && addr.queue == q {
		q.tables.deleteAddress(addr)
	}
}
