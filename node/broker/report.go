package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/internal/queuestats"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Report is a State with its Figures.
type Report struct {
	State
	queuestats.Figures
}

// VisitAddresses reports each address and named queue that wanted accepts, in no particular order. It omits temporary
// addresses.
func (b *Memory) VisitAddresses(wanted func(address.Destination) bool, visit func(Report)) {
	ts := b.tables()
	now := time.Now()
	for _, p := range ts.places() {
		switch {
		case !wanted(p.at):
		case p.queue == nil:
			visit(ts.reportTopic(p.address))
		default:
			r := Report{State: State{At: p.at}}
			p.queue.measure(&r, now)
			visit(r)
		}
	}
}

// A place is an address or a named queue.
type place struct {
	at      address.Destination
	address *addressState
	queue   *queue // nil for a topic
}

// places returns all places that are not temporary, whose names are secret. It takes the broker's read lock.
func (ts *tables) places() []place {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	all := make([]place, 0, ts.addresses.count())
	for addr := range ts.addresses.all() {
		if addr.Temporary {
			continue
		}
		all = append(all, place{addr.Destination, addr, addr.queue})
		for name, q := range addr.queues {
			at := addr.Destination
			at.Queue = name
			all = append(all, place{at, addr, q})
		}
	}
	return all
}

// reportTopic takes the broker's read lock.
func (ts *tables) reportTopic(addr *addressState) Report {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	match := ts.matchTopic(addr, nil)
	defer match.free()
	r := Report{State: State{At: addr.Destination, Consumers: len(match.targets)}}
	for _, h := range match.histories {
		r.Consumers += int(h.remote.Load())
	}
	if m := ts.retained.of(addr); m != nil {
		r.Bytes = m.size()
		r.MemoryBytes = m.size()
	}
	return r
}

// measure sets the counts and figures in r. It takes the queue's lock.
func (q *queue) measure(r *Report, now time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.setCounts(&r.State)
	r.Retrying = q.backlog.failedCount() + q.failed.inRetry()
	r.Delayed = q.delayed.Len() + r.Retrying
	r.Bytes = q.capacity.size()
	r.MemoryBytes = min(q.capacity.memory(), r.Bytes)
	r.Oldest = max(ageOf(q.backlog.oldest(), now), q.backlog.ready().age(now))
	if q.unacked.count() > 0 {
		for c := range q.consumers.all() {
			r.Oldest = max(r.Oldest, c.held.age(now))
		}
	}
	r.In, r.Out = q.capacity.rates(now)
	r.Failed = q.failed.movedCount()
	r.TakesDeadLetters = q.capacity.tookDeadLetter()
}

// maxSearched bounds the search for a list's oldest message, which holds the queue's lock.
const maxSearched = 1024

// age returns the age of the list's oldest message. A last value takes the place of the one that it replaces, so older
// messages can follow it.
func (l *priorityList) age(now time.Time) (age time.Duration) {
	for s := l.used; s != 0; s = s.rest() {
		d := l.level(s.highest()).first
		for replaced := 0; d != nil && replaced < maxSearched; replaced++ {
			age = max(age, ageOf(d, now))
			if d.since <= d.number {
				break
			}
			d = d.next
		}
	}
	return age
}

// readySince returns the time, in Unix milliseconds, from which a message could be delivered. It is 0 if unknown.
func (m *Message) readySince() int64 { return max(m.arrival/1e6, m.DeliverAt) }

// ageOf returns the age of a delivery, or of a placeholder's first message. It is 0 if there is none.
func ageOf(d *Delivery, now time.Time) time.Duration {
	if d == nil {
		return 0
	}
	since := d.Message.readySince()
	if d.page != nil {
		since = 1000 * d.page.head().readySecond
	}
	if since == 0 {
		return 0
	}
	return max(now.Sub(time.UnixMilli(since)), 0)
}

// A tick is a time in tenths of a second. It wraps around, so only differences have a meaning.
type tick int32

const tickLength = 100 * time.Millisecond

func tickOf(t time.Time) tick { return tick(t.UnixNano() / int64(tickLength)) }

// longestHold returns for how long the consumer has held a message. A redelivered one can precede it in the list.
func (c *consumer) longestHold(now time.Time) time.Duration {
	var longest tick
	end := tickOf(now)
	for s := c.held.used; s != 0; s = s.rest() {
		d := c.held.level(s.highest()).first
		for searched := 0; d != nil && searched < maxSearched; searched++ {
			longest = max(longest, end-d.charge.heldSince)
			d = d.next
		}
	}
	return time.Duration(longest) * tickLength
}

// A ConsumerReport says what one consumer holds.
type ConsumerReport struct {
	Guard           Guard // nil for a consumer within the node
	Suspended       bool
	Held, HeldBytes int
	Oldest          time.Duration // the longest time for which it has held one of them
}

// An Inspection describes one queue or subscription.
type Inspection struct {
	Report
	Holders    []ConsumerReport    // all consumers, those that hold the most first
	DeadLetter address.Destination // where failed messages go; zero if they are dropped
}

// A QueueName is the address of a queue, or else the ID of a subscription.
type QueueName struct {
	At           address.Destination
	Subscription ID
}

// Inspect describes a queue. It fails with ErrNoAddress if there is none, and does not keep an unused one alive.
func (b *Memory) Inspect(name QueueName) (Inspection, error) {
	q := b.findQueue(name)
	if q == nil {
		return Inspection{}, ErrNoAddress
	}
	now := time.Now()
	in := Inspection{Report: Report{State: State{At: q.destination}}}
	q.measure(&in.Report, now)
	q.tables.mu.RLock()
	defer q.tables.mu.RUnlock()
	q.mu.Lock()
	defer q.mu.Unlock()
	in.DeadLetter = q.deadLetterAddress()
	consumers := slices.SortedFunc(q.consumers.all(), func(a, b *consumer) int {
		return cmp.Or(cmp.Compare(b.held.count, a.held.count), cmp.Compare(a.serial, b.serial))
	})
	for _, c := range consumers {
		in.Holders = append(in.Holders, ConsumerReport{
			Guard: c.anyGuard(), Suspended: c.suspended, Held: c.held.count, HeldBytes: c.heldBytes,
			Oldest: c.longestHold(now),
		})
	}
	return in, nil
}

// deadLetterAddress returns where the queue's failed messages go. If that depends on a message's topic, it returns where
// the latest went, or else the address of the first filter. It requires the broker's and the queue's lock.
func (q *queue) deadLetterAddress() address.Destination {
	var first *activeBinding
	for filter, binding := range q.bindings.all() {
		if len(binding.limits) > 0 && (first == nil || filter < first.Filter) {
			first = binding
		}
	}
	if first == nil {
		return q.capacity.settings().DeadLetter
	}
	if latest := q.failed.latestTarget(); latest != nil {
		return *latest
	}
	return first.limits[len(first.limits)-1].settings.DeadLetter
}

// findQueue returns nil if there is no such queue. It takes the broker's read lock.
func (b *Memory) findQueue(name QueueName) *queue {
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if name.Subscription != (ID{}) {
		return ts.queues.find(name.Subscription)
	}
	addr := ts.addresses.find(name.At)
	switch {
	case addr == nil:
		return nil
	case name.At.Queue != "":
		return addr.queues[name.At.Queue]
	}
	return addr.queue
}

// FailedIn reports whether m is a dead letter of a queue. Unlike its headers, a sender cannot forge that.
func (m *Message) FailedIn(name QueueName) bool {
	f := m.failure
	return f != nil && f.subscription == name.Subscription && keyOf(f.queue) == keyOf(name.At) &&
		f.queue.Queue == name.At.Queue
}

// ReadPage is Queue.Page for a queue that may not exist, which then has no messages. It creates nothing.
func (b *Memory) ReadPage(name QueueName, at *Position, limit int) ([]*Message, error) {
	q := b.findQueue(name)
	if q == nil {
		return nil, nil
	}
	return q.Page(at, nil, limit)
}

// ReadScheduled returns up to limit of the scheduled messages, which ReadPage leaves out, in the order they are due.
func (b *Memory) ReadScheduled(name QueueName, limit int) ([]*Message, error) {
	q := b.findQueue(name)
	if q == nil {
		return nil, nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.delayed.peek(limit)
}
