package broker

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// tables holds the addresses, queues, bindings and retained messages, and keeps the four consistent. Each table knows
// only its own entries, so an operation on several of them is a method of tables. The methods require the broker's
// lock, unless they say otherwise.
type tables struct {
	*resources
	retained retainedIndex // has a lock of its own

	mu        sync.RWMutex // the broker's lock, which guards the fields below; taken before any queue's lock
	addresses addressTable
	queues    queueTable
	index     bindingIndex
	unswept   int64 // the cost of addresses requested since the last sweep
}

// createAddress adds an address unless it exists. With force, no limit refuses the address.
func (ts *tables) createAddress(a Address, force bool) error {
	if addr := ts.addresses.find(a.Destination); addr != nil {
		addr.lasting = addr.lasting || a.Lasting
		addr.used.Store(true)
		return nil
	}
	addr := &addressState{Destination: a.Destination, lasting: a.Lasting}
	if a.Temporary {
		addr.user = a.User
	}
	addr.configure(a.Settings)
	addr.used.Store(true)
	if !force {
		ts.sweepIfShort(addr)
	}
	ts.journal.Hold()
	defer ts.journal.Release()
	request := journal.Request{Kind: budget.Addresses, Memory: addr.cost(), BeyondBudget: force, Reserve: true}
	if !force && !addr.Temporary {
		request.Disk = entryDiskSize(nameCost(addr.Destination))
	}
	ticket, err := ts.admission.Admit(request)
	if err != nil {
		return err
	}
	if a.Routing == address.Anycast {
		if addr.queue, err = ts.addQueue(a.Destination, ID{}, a.Settings, force); err != nil {
			ts.budget.Release(budget.Addresses, addr.cost())
			return err
		}
		addr.queue.billing.setOwner(addr.user)
	}
	ts.addresses.put(addr)
	if ts.journal != nil {
		recordAddress(ticket, addr)
	}
	return nil
}

// ensureAddress creates an address if necessary, ignoring the limits, for a message that the broker itself moves. It
// takes the broker's lock.
func (ts *tables) ensureAddress(d address.Destination) error {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	d.Queue = ""
	return ts.createAddress(Address{Destination: d, Settings: ts.addresses.configured(d.Name, Settings{})}, true)
}

// deleteAddress deletes an address with its queues and its retained message.
func (ts *tables) deleteAddress(addr *addressState) {
	ts.journal.Hold()
	defer ts.journal.Release()
	ts.journal.Delete(addr.entry)
	ts.addresses.remove(addr)
	ts.budget.Release(budget.Addresses, addr.cost())
	if ts.retained.remove(ts.resources, addr) {
		ts.drops.Add(drops.Deleted, addr.Name, 1)
	}
	if addr.queue != nil {
		ts.deleteQueue(addr.queue)
	}
	for _, q := range addr.queues {
		ts.deleteQueue(q)
	}
}

// sweepAddresses deletes the empty auto-created addresses that were not used since the last sweep.
func (ts *tables) sweepAddresses(now time.Time) {
	ts.unswept = 0
	for addr := range ts.addresses.all() {
		used := addr.used.Swap(false)
		retained := ts.retained.unexpired(ts.resources, addr, now)
		if retained != nil || used || !addr.autoCreated() || len(addr.queues) > 0 {
			continue
		}
		var idle bool
		if addr.queue == nil {
			idle = !ts.index.hasExact(addr.Name)
		} else {
			idle = addr.queue.endIfIdle()
		}
		if idle {
			ts.deleteAddress(addr)
		}
	}
}

// sweepIfShort sweeps early when memory is short, so that names used only once cannot crowd out messages. It sweeps at
// most once for each 1/64 of the budget in new addresses, which keeps the amortized cost per address constant.
func (ts *tables) sweepIfShort(next *addressState) {
	ts.unswept += int64(next.cost())
	if next.Routing == address.Anycast {
		ts.unswept += queueOverhead
	}
	if limit := ts.budget.Limit(); ts.budget.Used() > limit/2 && ts.unswept > max(limit/64, 64<<10) {
		ts.sweepAddresses(time.Now())
	}
}

// openQueue finds a queue, or creates a named queue. It takes the broker's lock.
func (ts *tables) openQueue(a Address) (q *queue, err error) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	_, q, _ = ts.addresses.lookup(a.Destination)
	if q == nil {
		addr := ts.addresses.find(a.Destination)
		if addr == nil || a.Queue == "" {
			return nil, ErrNoAddress
		}
		if q, err = ts.addNamedQueue(addr, a); err != nil {
			return nil, err
		}
	}
	if a.Lasting {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.billing.chargeSenders()
	}
	return q, nil
}

func (ts *tables) addNamedQueue(addr *addressState, a Address) (*queue, error) {
	d := a.Destination
	force := a.Lasting
	ts.journal.Hold()
	defer ts.journal.Release()
	q, err := ts.addQueue(d, ID{}, *addr.settings, force)
	if err != nil {
		return nil, err
	}
	user := cmp.Or(addr.user, a.User)
	q.billing.setOwner(user)
	if d.Routing == address.Multicast {
		scope := &Scope{User: user, Temporary: d.Temporary} // storing the binding's scope also stores the owner
		if err := q.bindings.add(Binding{Filter: d.Name, QoS: 2, Guard: scope}, force); err != nil {
			ts.forgetQueue(q)
			return nil, err
		}
	}
	ts.addresses.putNamedQueue(addr, q)
	return q, nil
}

// existingQueue finds a queue, or fails with ErrNoAddress. It takes the broker's read lock.
func (ts *tables) existingQueue(d address.Destination) (*queue, error) {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if _, q, _ := ts.addresses.lookup(d); q != nil {
		return q, nil
	}
	return nil, fmt.Errorf("%w: %s", ErrNoAddress, d)
}

// addQueue creates a queue for an address, or a subscription if of is zero. With force, no limit refuses the queue.
func (ts *tables) addQueue(of address.Destination, id ID, s Settings, force bool) (*queue, error) {
	q := newQueue(ts, ts.queues.nextSerial(), of, id, s.Transient)
	request := journal.Request{BeyondBudget: force, Reserve: true}
	request.Kind, request.Memory = q.cost()
	if of.Queue != "" {
		request.Held = budget.Idle // a named queue is never swept
	}
	if !force && storable(q) {
		request.Disk = entryDiskSize(nameCost(of) + len(id.User) + len(id.Owner) + len(id.Name))
	}
	ticket, err := ts.admission.Admit(request)
	if err != nil {
		return nil, err
	}
	q.capacity.configure(s)
	ts.queues.put(q)
	if ts.journal != nil {
		recordQueue(ticket, q)
	}
	return q, nil
}

// openSubscription finds a subscription, or creates it.
func (ts *tables) openSubscription(id ID, s Settings, force bool) (*queue, error) {
	if q := ts.queues.find(id); q != nil {
		return q, nil
	}
	q, err := ts.addQueue(address.Destination{}, id, s, force)
	if err != nil {
		return nil, err
	}
	q.volatile = id == (ID{})
	return q, nil
}

// deleteQueue removes a queue from all tables and drops its messages.
func (ts *tables) deleteQueue(q *queue) {
	ts.forgetQueue(q)
	q.end()
}

// forgetQueue removes a queue and its bindings from all tables. It leaves the messages and consumers to queue.end.
func (ts *tables) forgetQueue(q *queue) {
	if !ts.queues.has(q) {
		return
	}
	ts.queues.remove(q)
	ts.journal.Delete(q.entry)
	q.bindings.removeAll()
	ts.budget.Release(q.cost())
	ts.addresses.removeNamedQueue(q)
}

// allQueues returns all queues. It takes the broker's read lock.
func (ts *tables) allQueues() []*queue {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	return slices.Collect(ts.queues.all())
}
