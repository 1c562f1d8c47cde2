package broker

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// Journal returns the journal in which the node's protocols store their own state, or nil if b is not durable.
func (b *Memory) Journal() *journal.Journal { return b.resources().journal }

// Sync implements Broker.
func (b *Memory) Sync() error { return inDoubt(b.Journal().Sync()) }

func inDoubt(err error) error {
	if err != nil {
		return storageError{err}
	}
	return nil
}

// A storageError means that the journal has stopped. It is also an ErrDoubt, because the last write may have been
// stored.
type storageError struct{ error }

func (e storageError) Unwrap() []error { return []error{e.error, ErrDoubt} }

// Stage implements Broker.
func (b *Memory) Stage(m *Message) error {
	if b.Journal() == nil || m.To.Host != "" {
		return b.Send(m.To, m)
	}
	ts := b.tables()
	return b.disk.inRecord(ts, func() error { return ts.receive(m.To, m) })
}

// stage commits a batch in memory and, on a durable broker, within one journal record. It does not wait for the disk.
func (b *Memory) stage(batch Batch) error {
	ts := b.tables()
	return b.disk.inRecord(ts, func() error {
		err := b.commit(batch)
		if err == nil && batch.Record != nil && ts.journal != nil {
			batch.Record()
		}
		return err
	})
}

// diskSpace applies the journal's quota, and frees expired messages when the disk is full.
type diskSpace struct {
	quota int64      // guarded by the broker's lock
	mu    sync.Mutex // guards swept; taken before all other locks
	swept time.Time
}

func (s *diskSpace) attach(j *journal.Journal) { j.SetQuota(s.quota) }

func (s *diskSpace) limit(j *journal.Journal, bytes int64) {
	s.quota = bytes
	if j != nil {
		s.attach(j)
	}
}

// inRecord runs change, which adds messages, in a journal group, so that its writes are stored in one record. If the
// disk is full, inRecord drops expired messages and retries once. The caller must hold no broker lock.
func (s *diskSpace) inRecord(ts *tables, change func() error) error {
	for retried := false; ; retried = true {
		if err := ts.journal.Err(); err != nil {
			return inDoubt(err)
		}
		ts.journal.Begin()
		err := change()
		ts.journal.Release()
		if retried || !errors.Is(err, ErrDiskFull) {
			return err
		}
		s.freeExpired(ts)
	}
}

// freeExpired frees the disk space of expired messages, at most once per sweepEvery.
func (s *diskSpace) freeExpired(ts *tables) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	dropped := 0
	if now.Sub(s.swept) < sweepEvery {
		return
	}
	for _, q := range ts.allQueues() {
		q.mu.Lock()
		dropped += q.expiry.sweep(now)
		q.mu.Unlock()
	}
	if dropped > 0 {
		_ = ts.journal.Sync() // the sender learns of an error from its own Sync
	}
	s.swept = time.Now()
}

// complete calls done at once for an error or without a journal, and otherwise once the changes so far are stored.
func complete(j *journal.Journal, err error, done func(error)) {
	if err != nil || j == nil {
		done(err)
		return
	}
	j.AfterSync(func(err error) { done(inDoubt(err)) })
}

// Restore makes the broker durable: it loads a journal, and records all later changes there. Call it before the broker
// has clients, and after Configure, whose settings replace the stored ones. Package server does this for a node.
func (b *Memory) Restore(j *journal.Journal) error {
	ts := b.tables()
	ts.reader = newPageReader(j, ts.admission.Clock)
	ts.admission.Attach(j)
	r := restorer{tables: ts, disk: &b.disk, journal: j}
	if err := r.run(); err != nil {
		return fmt.Errorf("restore queues and topics: %w", err)
	}
	return nil
}

// Unload frees the memory of a durable broker whose journal has stopped. On any other broker it does nothing.
func (b *Memory) Unload() {
	ts := b.tables()
	if ts.journal.Err() == nil {
		return
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for addr := range ts.addresses.all() {
		ts.retained.remove(ts.resources, addr)
		ts.deleteAddress(addr)
	}
	for q := range ts.queues.all() {
		ts.deleteQueue(q)
	}
}

// A StoredSubscription is a subscription of a durable broker.
type StoredSubscription struct {
	Queue   Queue
	Filters []string
}

// StoredSubscriptions returns the subscriptions that a durable broker has for a protocol.
func (b *Memory) StoredSubscriptions(protocol string) map[ID]StoredSubscription {
	found := map[ID]StoredSubscription{}
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	for id, q := range ts.queues.subscriptions() {
		if id.Protocol == protocol && q.entry != nil {
			found[id] = StoredSubscription{q, q.bindings.filters()}
		}
	}
	return found
}

// StoredID identifies a message in its queue across restarts. It is 0 if the message is not stored.
func (d *Delivery) StoredID() uint64 {
	if d.stored == nil {
		return 0
	}
	return d.stored.entry.ID
}

// Reclaim implements Consumer.
func (c *consumer) Reclaim(held func(storedID uint64) bool) {
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	var places []descriptor
	for _, d := range q.backlog.all() {
		if d.page == nil && held(d.StoredID()) {
			places = append(places, descriptor{priority: d.Message.Priority(), number: d.number})
		} else if d.page != nil {
			for desc := range d.page.descriptors() {
				if held(desc.entry.ID) {
					places = append(places, desc)
				}
			}
		}
	}
	for _, desc := range places {
		var at Position
		for p := range at {
			at[p] = math.MaxUint64
		}
		at[desc.priority] = desc.number - 1
		if d, _ := at.read(q, &ConsumerOptions{}, desc.number); d != nil { // nil if the message has expired
			q.backlog.take(d)
			q.unacked.assign(d, c)
		}
	}
}
