package broker

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// addressKey identifies an address.
type addressKey struct {
	name      string
	routing   address.Routing
	temporary bool
}

func keyOf(d address.Destination) addressKey { return addressKey{d.Name, d.Routing, d.Temporary} }

// addressState is an existing address.
type addressState struct {
	address.Destination
	settings *Settings // replaced, never modified: publishers read it without the lock
	lasting  bool
	user     string            // the owner of a temporary address
	used     atomic.Bool       // whether the address was used since the last sweep
	queue    *queue            // nil for a topic
	queues   map[string]*queue // the named queues, as in address::queue
	retained *retainedMessage
	entry    *journal.Entry
}

// autoCreated reports whether the address was auto-created by a client's use, so that a sweep may delete it.
func (addr *addressState) autoCreated() bool { return !addr.lasting && !addr.Temporary }
func (addr *addressState) cost() int         { return addressOverhead + 2*nameCost(addr.Destination) }

func (addr *addressState) configure(s Settings) {
	s = s.withDefaults()
	addr.settings = &s
}

// An addressTable holds the existing addresses. Its methods require the broker's lock, unless they say otherwise.
type addressTable struct {
	byKey    map[addressKey]*addressState
	settings func(name string) Settings // nil until Configure
	unswept  int64                      // the cost of addresses requested since the last sweep
	changes  atomic.Uint64
}

func (t *addressTable) find(d address.Destination) *addressState { return t.byKey[keyOf(d)] }
func (t *addressTable) all() iter.Seq[*addressState]             { return maps.Values(t.byKey) }
func (t *addressTable) count() int                               { return len(t.byKey) }
func (t *addressTable) version() uint64                          { return t.changes.Load() } // needs no lock

// configured returns the configured settings for a name, or otherwise if Configure was never called.
func (t *addressTable) configured(name string, otherwise Settings) Settings {
	if t.settings == nil {
		return otherwise
	}
	return t.settings(name)
}

func (t *addressTable) configure(settings func(name string) Settings) {
	t.settings = settings
	for _, addr := range t.byKey {
		addr.configure(settings(addr.Name))
		if addr.queue != nil {
			addr.queue.capacity.configure(*addr.settings)
		}
		for _, q := range addr.queues {
			q.capacity.configure(*addr.settings)
		}
	}
}

// topicSettings returns the settings that a topic imposes on subscriptions, or nil if they use their own.
func (t *addressTable) topicSettings(addr *addressState) *Settings {
	if addr == nil || t.settings == nil {
		return nil
	}
	return addr.settings
}

// settingsByName is topicSettings for a topic that may have been swept.
func (t *addressTable) settingsByName(name string) *Settings {
	if t.settings == nil {
		return nil
	}
	return new(t.settings(name).withDefaults())
}

// create adds an address unless it exists. With force, no limit refuses the address.
func (t *addressTable) create(b *Memory, a Address, force bool) error {
	if addr := t.find(a.Destination); addr != nil {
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
		t.sweepIfShort(b, addr)
	}
	b.journal.Hold()
	defer b.journal.Release()
	request := journal.Request{Kind: budget.Addresses, Memory: addr.cost(), BeyondBudget: force, Reserve: true}
	if !force && !addr.Temporary {
		request.Disk = entryDiskSize(nameCost(addr.Destination))
	}
	ticket, err := b.admission().Admit(request)
	if err != nil {
		return err
	}
	if a.Routing == address.Anycast {
		if addr.queue, err = b.queues.add(b, a.Destination, ID{}, a.Settings, force); err != nil {
			b.Budget.Release(budget.Addresses, addr.cost())
			return err
		}
		addr.queue.billing.setOwner(addr.user)
	}
	if t.byKey == nil {
		t.byKey = map[addressKey]*addressState{}
	}
	t.byKey[keyOf(a.Destination)] = addr
	if b.journal != nil {
		recordAddress(ticket, addr)
	}
	t.changes.Add(1)
	return nil
}

// ensure creates an address if necessary, ignoring the limits, for a message that the broker itself moves. It takes the
// broker's lock.
func (t *addressTable) ensure(b *Memory, d address.Destination) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	d.Queue = ""
	return t.create(b, Address{Destination: d, Settings: t.configured(d.Name, Settings{})}, true)
}

func (t *addressTable) delete(b *Memory, addr *addressState) {
	b.journal.Hold()
	defer b.journal.Release()
	b.journal.Delete(addr.entry)
	delete(t.byKey, keyOf(addr.Destination))
	t.changes.Add(1)
	b.Budget.Release(budget.Addresses, addr.cost())
	if b.retained.remove(b, addr) {
		b.Drops.Add(drops.Deleted, addr.Name, 1)
	}
	if addr.queue != nil {
		b.queues.delete(addr.queue)
	}
	for _, q := range addr.queues {
		b.queues.delete(q)
	}
}

// lookup finds an address and marks it as used. The queue is nil for a topic.
func (t *addressTable) lookup(d address.Destination) (*addressState, *queue, error) {
	addr := t.find(d)
	if addr == nil || d.Queue != "" && addr.queues[d.Queue] == nil {
		return nil, nil, ErrNoAddress
	}
	if !addr.used.Load() {
		addr.used.Store(true)
	}
	if d.Queue != "" {
		return addr, addr.queues[d.Queue], nil
	}
	return addr, addr.queue, nil
}

func (t *addressTable) removeNamedQueue(q *queue) {
	if addr := t.find(q.destination); addr != nil && addr.queues[q.destination.Queue] == q {
		delete(addr.queues, q.destination.Queue)
		t.changes.Add(1)
	}
}

func (t *addressTable) sweep(b *Memory, now time.Time) {
	t.unswept = 0
	for addr := range t.all() {
		used := addr.used.Swap(false)
		if b.retained.unexpired(b, addr, now) != nil || used || !addr.autoCreated() || len(addr.queues) > 0 {
			continue
		}
		if addr.queue == nil && !b.index.hasExact(addr.Name) || addr.queue != nil && addr.queue.endIfIdle() {
			t.delete(b, addr)
		}
	}
}

// sweepIfShort sweeps early when memory is short, so that names used only once cannot crowd out messages. It sweeps at
// most once for each 1/64 of the budget in new addresses, which keeps the amortized cost per address constant.
func (t *addressTable) sweepIfShort(b *Memory, next *addressState) {
	t.unswept += int64(next.cost())
	if next.Routing == address.Anycast {
		t.unswept += queueOverhead
	}
	if limit := b.Budget.Limit(); b.Budget.Used() > limit/2 && t.unswept > max(limit/64, 64<<10) {
		t.sweep(b, time.Now())
	}
}

// openQueue finds a queue, or creates a named queue. It takes the broker's lock.
func (t *addressTable) openQueue(b *Memory, a Address) (q *queue, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, q, _ = t.lookup(a.Destination)
	if q == nil {
		addr := t.find(a.Destination)
		if addr == nil || a.Queue == "" {
			return nil, ErrNoAddress
		}
		if q, err = t.addNamedQueue(b, addr, a); err != nil {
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

func (t *addressTable) addNamedQueue(b *Memory, addr *addressState, a Address) (*queue, error) {
	d := a.Destination
	force := a.Lasting
	b.journal.Hold()
	defer b.journal.Release()
	q, err := b.queues.add(b, d, ID{}, *addr.settings, force)
	if err != nil {
		return nil, err
	}
	user := cmp.Or(addr.user, a.User)
	q.billing.setOwner(user)
	if d.Routing == address.Multicast {
		scope := &Scope{User: user, Temporary: d.Temporary} // storing the binding's scope also stores the owner
		if err := q.bindings.add(Binding{Filter: d.Name, QoS: 2, Guard: scope}, force); err != nil {
			b.queues.forget(q)
			return nil, err
		}
	}
	if addr.queues == nil {
		addr.queues = map[string]*queue{}
	}
	addr.queues[d.Queue] = q
	t.changes.Add(1)
	return q, nil
}

// existingQueue finds a queue, or fails with ErrNoAddress. It takes the broker's read lock.
func (t *addressTable) existingQueue(b *Memory, d address.Destination) (*queue, error) {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if _, q, _ := t.lookup(d); q != nil {
		return q, nil
	}
	return nil, fmt.Errorf("%w: %s", ErrNoAddress, d)
}
