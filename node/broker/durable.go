package broker

import (
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// self lets memoryOf find the Memory inside a type that embeds it.
func (b *Memory) self() *Memory { return b }

// memoryOf returns the Memory behind a broker, or nil.
func memoryOf(b Broker) *Memory {
	if x, ok := b.(interface{ self() *Memory }); ok {
		return x.self()
	}
	return nil
}

// durable returns the Memory behind a durable broker, or nil.
func durable(b Broker) *Memory {
	if m := memoryOf(b); m != nil && m.resources().journal != nil {
		return m
	}
	return nil
}

// JournalOf returns the journal in which the node's protocols store their own state, or nil if b is not durable.
func JournalOf(b Broker) *journal.Journal {
	if m := durable(b); m != nil {
		return m.resources().journal
	}
	return nil
}

// Sync waits until a durable broker has stored all changes so far. Send, SendAll, Commit and Apply wait for that
// themselves. All other operations take effect in memory first, so a protocol must call Sync before it passes on a
// delivery or confirms anything. After an error, the protocol must close the client's connection.
func Sync(b Broker) error { return inDoubt(JournalOf(b).Sync()) }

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

// Stage is Broker.Send without the wait for the journal. The caller must call Sync before it confirms the message.
func Stage(b Broker, m *Message) error {
	if local := durable(b); local != nil && m.To.Host == "" {
		ts := local.tables()
		return local.disk.inRecord(ts, func() error { return ts.receive(m.To, m) })
	}
	return b.Send(m.To, m)
}

// StageChange is ApplyWait without the wait for the journal. The caller must call Sync before it confirms the change.
func StageChange(b Broker, change Change) error {
	if durable(b) != nil {
		return change.apply(b)
	}
	return ApplyWait(b, change)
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
func StoredSubscriptions(b Broker, protocol string) map[ID]StoredSubscription {
	found := map[ID]StoredSubscription{}
	if m := durable(b); m != nil {
		ts := m.tables()
		ts.mu.RLock()
		defer ts.mu.RUnlock()
		for id, q := range ts.queues.subscriptions() {
			if id.Protocol == protocol && q.entry != nil {
				found[id] = StoredSubscription{q, q.bindings.filters()}
			}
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

// Reclaim redelivers to a consumer the waiting messages that it held before a restart, regardless of its credit. held
// selects those messages by their StoredID. Reclaim may wait for the disk.
func Reclaim(to Consumer, held func(storedID uint64) bool) {
	c, ok := to.(*consumer)
	if !ok {
		return
	}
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
