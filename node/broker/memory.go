package broker

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// Memory is the implementation of Broker. By default it keeps everything in memory, and its contents are lost when the
// process exits; Restore makes it durable. The zero value is ready to use. The exported fields must not change once it
// is in use.
type Memory struct {
	Syntax address.Syntax // the syntax of names and patterns; zero means address.DefaultSyntax
	Budget *budget.Budget // limits the broker's total memory; nil means no overall limit
	Drops  *drops.Counter // counts every dropped message; may be nil

	setUp      sync.Once // initializes shared and contents, because Memory has no constructor
	shared     resources // use Memory.resources
	contents   tables    // use Memory.tables
	disk       diskSpace
	multiQueue sync.Mutex // held while several queues are locked, which rules out deadlock between them
}

// tables returns the broker's tables. The first call reads the exported fields.
func (b *Memory) tables() *tables {
	b.setUp.Do(func() {
		b.shared.syntax = cmp.Or(b.Syntax, address.DefaultSyntax)
		b.shared.budget = b.Budget
		b.shared.absentees.budget = b.Budget
		b.shared.drops = b.Drops
		b.shared.admission.Budget = b.Budget
		b.shared.rates.start()
		b.contents.resources = &b.shared
	})
	return &b.contents
}

func (b *Memory) resources() *resources { return b.tables().resources }

// Dropped returns the number of messages that found no room in a subscription, or that failed and reached no
// dead-letter queue. The Drops field counts these and all other kinds of drop.
func (b *Memory) Dropped() uint64 { return b.resources().dropped.Load() }

// Local implements Broker.
func (b *Memory) Local() *Memory { return b }

// Version implements Broker.
func (b *Memory) Version() uint64 { return b.tables().addresses.version() }

// Create implements Broker.
func (b *Memory) Create(a Address) error {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.createAddress(a, a.Lasting)
}

// Has implements Broker.
func (b *Memory) Has(d address.Destination) bool {
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	addr := ts.addresses.find(d)
	return addr != nil && (d.Queue == "" || addr.queues[d.Queue] != nil)
}

// Parameters returns the parameters that an address or a named queue was created with, or "" if it does not exist.
func (b *Memory) Parameters(d address.Destination) string {
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	switch addr := ts.addresses.find(d); {
	case addr != nil && d.Queue == "":
		return addr.Parameters
	case addr != nil && addr.queues[d.Queue] != nil:
		return addr.queues[d.Queue].destination.Parameters
	}
	return ""
}

// Delete implements Broker.
func (b *Memory) Delete(d address.Destination) {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if addr := ts.addresses.find(d); addr != nil {
		ts.deleteAddress(addr)
	}
}

// Subscription implements Broker.
func (b *Memory) Subscription(id ID, s Settings) (Queue, error) {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	q, err := ts.openSubscription(id, s, false)
	if err != nil {
		return nil, err
	}
	return q, nil
}

// Sweep drops expired messages, pages out messages for which the memory budget has no room, and deletes empty
// auto-created addresses that were not used since the last sweep. Call it periodically.
func (b *Memory) Sweep() {
	ts := b.tables()
	now := time.Now()
	for _, q := range ts.allQueues() {
		q.mu.Lock()
		q.expiry.sweep(now)
		q.pager.trim()
		q.delayed.trim()
		q.mu.Unlock()
	}
	ts.admission.Quotas.Sweep()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.sweepAddresses(now)
}

// HasName reports whether an address has a name, or a subscription has it as its filter.
func (b *Memory) HasName(name string, pattern bool) bool {
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	exists := func(routing address.Routing) bool {
		return ts.addresses.find(address.Destination{Routing: routing, Name: name}) != nil
	}
	return exists(address.Anycast) || exists(address.Multicast) || ts.index.find(name, pattern, ts.syntax) != nil
}

// Queue implements Broker.
func (b *Memory) Queue(d address.Destination) (Queue, error) {
	if d.Host != "" {
		return nil, fmt.Errorf("%w: no route to %s", ErrAway, d.Host)
	}
	q, err := b.tables().openQueue(Address{Destination: d})
	if err != nil {
		return nil, err
	}
	return q, nil
}

// CreateQueue creates the named queue a.Queue on an existing address. The messages that the queue collects from its
// topic count against the storage quota of a.User, or of their senders if a.Lasting is set.
func (b *Memory) CreateQueue(a Address) error {
	_, err := b.tables().openQueue(a)
	return err
}
