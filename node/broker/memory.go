package broker

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// Memory is the implementation of Broker. By default it keeps everything in memory, and its contents are lost when the
// process exits; Restore makes it durable. The zero value is ready to use. The exported fields must not change once it
// is in use.
type Memory struct {
	Syntax address.Syntax // the syntax of names and patterns; zero means address.DefaultSyntax
	Budget *budget.Budget // limits the broker's total memory; nil means no overall limit
	Drops  *drops.Counter // counts every dropped message; may be nil

	journal *journal.Journal // nil unless the broker is durable
	reader  pageReader
	disk    diskSpace
	window  int // overrides pager.fullWindow, for tests

	lent                                          atomic.Int64 // bytes loaded outside the budget; see maxLent
	dropped, received, acknowledged, deadLettered atomic.Uint64

	multiQueue sync.Mutex // held while several queues are locked, which rules out deadlock between them
	retained   retainedIndex
	notice     atomic.Pointer[func(*Message) *Message] // see SetNotice

	admitter     journal.Admission // see admission
	admitterOnce sync.Once

	mu        sync.RWMutex // guards the tables below; taken before any queue's lock
	addresses addressTable
	queues    queueTable
	index     bindingIndex
}

// Dropped returns the number of messages that found no room in a subscription, or that failed and reached no
// dead-letter queue. The Drops field counts these and all other kinds of drop.
func (b *Memory) Dropped() uint64 { return b.dropped.Load() }

// Version implements Broker.
func (b *Memory) Version() uint64 { return b.addresses.version() }

func (b *Memory) syntax() address.Syntax { return cmp.Or(b.Syntax, address.DefaultSyntax) }

// Create implements Broker.
func (b *Memory) Create(a Address) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addresses.create(b, a, a.Lasting)
}

// Has implements Broker.
func (b *Memory) Has(d address.Destination) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	addr := b.addresses.find(d)
	return addr != nil && (d.Queue == "" || addr.queues[d.Queue] != nil)
}

// Delete implements Broker.
func (b *Memory) Delete(d address.Destination) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if addr := b.addresses.find(d); addr != nil {
		b.addresses.delete(b, addr)
	}
}

// Subscription implements Broker.
func (b *Memory) Subscription(id ID, s Settings) (Queue, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	q, err := b.queues.open(b, id, s, false)
	if err != nil {
		return nil, err
	}
	return q, nil
}

// Sweep drops expired messages, pages out messages for which the memory budget has no room, and deletes empty
// auto-created addresses that were not used since the last sweep. Call it periodically.
func (b *Memory) Sweep() {
	now := time.Now()
	for _, q := range b.queues.snapshot(b) {
		q.mu.Lock()
		q.expiry.sweep(now)
		q.pager.trim()
		q.delayed.trim()
		q.mu.Unlock()
	}
	b.admission().Quotas.Sweep()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addresses.sweep(b, now)
}

// Queue implements Broker.
func (b *Memory) Queue(d address.Destination) (Queue, error) {
	if d.Host != "" {
		return nil, fmt.Errorf("%w: no route to %s", ErrAway, d.Host)
	}
	q, err := b.addresses.openQueue(b, Address{Destination: d})
	if err != nil {
		return nil, err
	}
	return q, nil
}

// CreateQueue creates the named queue a.Queue on an existing address. The messages that the queue collects from its
// topic count against the storage quota of a.User, or of their senders if a.Lasting is set.
func CreateQueue(b Broker, a Address) (err error) {
	if m := memoryOf(b); m != nil {
		_, err = m.addresses.openQueue(m, a)
	} else {
		_, err = b.Queue(a.Destination)
	}
	return err
}
