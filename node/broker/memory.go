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

	whole    sync.Mutex // held while several queues are locked, which rules out deadlock between them
	retained retainedIndex
	notice   atomic.Pointer[func(*Message) *Message] // see SetNotice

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
	p := b.addresses.find(d)
	return p != nil && (d.Queue == "" || p.queues[d.Queue] != nil)
}

// Delete implements Broker.
func (b *Memory) Delete(d address.Destination) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p := b.addresses.find(d); p != nil {
		b.addresses.delete(b, p)
	}
}

// Send implements Broker.
func (b *Memory) Send(to address.Destination, m *Message) error {
	if b.journal == nil {
		return b.receive(to, m)
	}
	if err := b.disk.inRecord(b, func() error { return b.receive(to, m) }); err != nil {
		return err
	}
	return inDoubt(b.journal.Sync())
}

// receive sets the arrival time of a client's message, sends it, and counts it.
func (b *Memory) receive(to address.Destination, m *Message) error {
	err := b.send(to, stamped(m), fresh)
	if err == nil {
		b.received.Add(1)
	}
	return err
}

// send adds a message to a queue, or publishes it to a topic's subscriptions. It takes the broker's read lock, and does
// not wait for the journal.
func (b *Memory) send(to address.Destination, m *Message, how sendKind) error {
	b.mu.RLock()
	p, q, err := b.addresses.lookup(to)
	if err != nil {
		b.mu.RUnlock()
		return err
	}
	if q != nil {
		b.mu.RUnlock()
		return put(q, m, how)
	}
	r := newRoute(b, p, m)
	body := newSharedBody()
	defer r.free()
	defer body.release(b)
	if p.rejects(m, r) {
		err = ErrNoAddress
	} else {
		var reserved int
		reserved, err = admitPublish(b, p, r, m, how)
		defer b.Budget.Release(budget.Messages, reserved)
	}
	if err == nil && m.Retain {
		err = b.retained.set(b, p, m, body, how != fresh)
	}
	b.mu.RUnlock()
	if err != nil {
		return err
	}
	return r.fanOut(b, m, body, how)
}

// rejects reports whether a Mandatory message must be refused because no subscription of this auto-created topic would
// keep it. A message that a subscriber's selector filtered out is not refused.
func (p *addressState) rejects(m *Message, r *route) bool {
	return m.Mandatory && p.disposable() && !r.filtered && !r.keeps()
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
