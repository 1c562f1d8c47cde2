package broker

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/queuestats"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// RequeueOptions are the options of Memory.Requeue.
type RequeueOptions struct {
	Limit int
	// To, if set, is a queue that receives the messages instead of the queues where they failed.
	To address.Destination
	// Allow, if set, may refuse the destination of a message.
	Allow func(address.Destination) error
}

// ErrNoOrigin means that a message can only be requeued to an explicit target.
var ErrNoOrigin = errors.New("broker: the message is not a dead letter, or its subscription or temporary queue is gone")

// orAll returns limit, or the largest int if limit is 0 or less.
func orAll(limit int) int {
	if limit > 0 {
		return limit
	}
	return math.MaxInt
}

// peekBytes bounds what Peek reads from disk.
const peekBytes = 32 << 20

// Peek returns up to limit waiting messages in delivery order, and the total number waiting. It may return fewer if the
// messages are large and on disk. Here and in Purge and Requeue, a limit of 0 means all, messages that consumers hold
// are ignored, and a missing queue is an ErrNoAddress.
func (b *Memory) Peek(d address.Destination, limit int) ([]*Message, int, error) {
	q, err := b.tables().existingQueue(d)
	if err != nil {
		return nil, 0, err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.expiry.sweep(time.Now())
	waiting := q.backlog.count()
	count := orAll(limit)
	total := waiting + q.delayed.Len()
	messages, err := q.first(count, peekBytes)
	if err != nil || len(messages) < waiting {
		return messages, total, err
	}
	delayed, err := q.delayed.peek(count - len(messages))
	return append(messages, delayed...), total, err
}

// Purge drops waiting messages and returns how many.
func (b *Memory) Purge(d address.Destination, limit int) (int, error) {
	q, err := b.tables().existingQueue(d)
	if err != nil {
		return 0, err
	}
	return q.purge(limit)
}

// purge drops the first waiting messages of a queue or subscription, and returns how many.
func (q *queue) purge(limit int) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.expiry.sweep(time.Now())
	return q.backlog.dropFirst(min(orAll(limit), q.unassigned()), drops.Purged), nil
}

// Requeue moves dead letters back to the queue where they failed, and returns how many it moved. Each move is atomic.
// Messages that cannot be moved stay where they are, and the error gives the first cause.
func (b *Memory) Requeue(d address.Destination, o RequeueOptions) (moved int, first error) {
	ts := b.tables()
	q, err := ts.existingQueue(d)
	if err != nil {
		return 0, err
	}
	q.mu.Lock()
	q.expiry.sweep(time.Now())
	last := q.lastNumber // so that a message that fails again at once is not requeued twice
	q.mu.Unlock()
	full := map[*queue]bool{} // later messages must not overtake one that was refused
	for at, left := new(Position), orAll(o.Limit); left > 0; left-- {
		q.mu.Lock()
		d, err := at.read(q, &ConsumerOptions{}, last)
		q.mu.Unlock()
		if d == nil {
			return moved, cmp.Or(first, err)
		}
		mv := move{from: q, delivery: d, letter: d.Message}
		if err := mv.prepare(o); err != nil || full[mv.to] {
			first = cmp.Or(first, err)
			continue
		}
		var done bool
		if err := b.disk.inRecord(ts, func() (err error) {
			b.multiQueue.Lock()
			defer b.multiQueue.Unlock()
			done, err = mv.perform()
			return err
		}); err != nil {
			full[mv.to] = true
			first = cmp.Or(first, fmt.Errorf("%s: %w", mv.to.label, err))
		} else if done {
			moved++
		} else { // the message may only have been paged out, so read its position again
			at[d.Message.Priority()] = d.number - 1
			left++
		}
	}
	return moved, first
}

// A move takes one waiting message to another queue.
type move struct {
	from, to *queue
	delivery *Delivery
	letter   *Message       // the message as it waits in from
	restored *Message       // the message as it will arrive in to
	via      *activeBinding // set if to is a subscription
	settings *Settings      // the topic's settings, if via is set
}

// prepare restores the message and finds its target.
func (mv *move) prepare(o RequeueOptions) (err error) {
	ts := mv.from.tables
	f := mv.letter.failure
	m := *mv.letter
	if f != nil {
		m = *f.original
		m.Expires = time.Time{}
	}
	explicit := o.To != (address.Destination{})
	m.To = cmp.Or(o.To, m.To)
	m.Origin = ""
	mv.restored = &m
	if f == nil && !explicit {
		return ErrNoOrigin
	}
	if o.Allow != nil {
		if err := o.Allow(m.To); err != nil {
			return err
		}
	}
	switch {
	case explicit:
		mv.to, err = ts.existingQueue(o.To)
	case f.queue == (address.Destination{}):
		err = mv.findSubscription(f)
	case f.queue.Temporary:
		if mv.to, err = ts.existingQueue(f.queue); err != nil {
			err = ErrNoOrigin
		}
	default:
		if err = ts.ensureAddress(f.queue); err == nil { // an empty queue may have been swept
			mv.to, err = ts.existingQueue(f.queue)
		}
	}
	if mv.to == mv.from {
		return errors.New("broker: cannot requeue a message to the queue it is in")
	}
	return err
}

// findSubscription targets only the subscription where the message failed, because publishing again would give the
// other subscriptions a duplicate.
func (mv *move) findSubscription(f *failure) error {
	ts := mv.from.tables
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	q := ts.queues.find(f.subscription)
	if q == nil || q.bindings.find(f.filter) == nil {
		return ErrNoOrigin
	}
	mv.to = q
	mv.via = q.bindings.find(f.filter)
	mv.settings = ts.addresses.settingsByName(f.original.To.Name)
	return nil
}

// perform moves the message, unless it has left its queue meanwhile. Memory.multiQueue must be held.
func (mv *move) perform() (done bool, err error) {
	from := mv.from
	to := mv.to
	d := mv.delivery
	m := mv.restored
	from.mu.Lock()
	defer from.mu.Unlock()
	to.mu.Lock()
	defer to.mu.Unlock()
	if d.consumer != nil || d.charge.limits == nil || d.Message != mv.letter {
		return false, nil
	}
	if to.backlog.withLastValue(m) != nil {
		return false, errors.New("broker: a newer message with the same last value is waiting")
	}
	limits := to.capacity.limits()
	matched := []*Binding(nil)
	if mv.via != nil {
		limits = mv.via.limitsFor(mv.settings)
		matched = mv.via.alone[:]
	}
	if to.deleted {
		return false, ErrNoAddress
	}
	if limit := to.capacity.exceeded(limits, allowance{}, m); limit != withinLimits {
		return false, newLimitError(limit, to.capacity.maxima(&limits.settings))
	}
	p := placement{queue: to, message: m, matched: matched, limits: limits}
	rewrite := journal.Request{Disk: p.request().Disk}
	if _, err := to.resources.admission.Admit(rewrite); err != nil {
		return false, err
	}
	from.backlog.take(d)
	from.capacity.release(d)
	p.force()
	return true, nil
}

// ErrInUse means that a subscription cannot be deleted because it has a consumer.
var ErrInUse = errors.New("the subscription has a connected consumer; stop that client first, or purge instead")

// A SubscriptionState describes one subscription, however many topics it collects.
type SubscriptionState struct {
	ID      ID
	User    string   // the user who subscribed last
	Topics  []string // sorted names and patterns, without temporary topics
	Durable bool     // the subscription remains when its client disconnects

	Waiting, Held, Consumers int // as in State
	Figures                  queuestats.Figures
}

// UniqueName returns a name for the subscription that is the same on every node and after a restart. The name is a
// digest, so it is short, needs no quoting in a shell, and does not reveal who subscribed.
func (id ID) UniqueName() string {
	digest := sha256.Sum256(journal.Encoder{}.Strings(id.Protocol, id.User, id.Owner, id.Name))
	return "subscription:///" + strings.ToLower(base32.StdEncoding.EncodeToString(digest[:15]))
}

// Subscriptions returns all subscriptions that have an ID, in no particular order.
func (b *Memory) Subscriptions() []SubscriptionState {
	queues := b.tables().allSubscriptions()
	all := make([]SubscriptionState, 0, len(queues))
	now := time.Now()
	for _, q := range queues {
		if s, exists := q.subscriptionState(now); exists {
			all = append(all, s)
		}
	}
	return all
}

// allSubscriptions takes the broker's read lock.
func (ts *tables) allSubscriptions() []*queue {
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	all := make([]*queue, 0, ts.queues.subscriptionCount())
	for _, q := range ts.queues.subscriptions() {
		all = append(all, q)
	}
	return all
}

// subscriptionState takes the broker's read lock and the queue's lock.
func (q *queue) subscriptionState(now time.Time) (s SubscriptionState, exists bool) {
	var counts Report
	q.measure(&counts, now)
	q.tables.mu.RLock()
	defer q.tables.mu.RUnlock()
	if !q.tables.queues.has(q) {
		return s, false
	}
	s = SubscriptionState{
		ID: q.id, Durable: !q.transient, Waiting: counts.Waiting, Held: counts.Held, Consumers: counts.Consumers,
		Figures: counts.Figures,
	}
	q.mu.Lock()
	s.User = q.billing.user()
	q.mu.Unlock()
	for filter, binding := range q.bindings.all() {
		if !binding.scope().Temporary { // the name of a temporary topic is a secret
			s.Topics = append(s.Topics, filter)
		}
	}
	slices.Sort(s.Topics)
	return s, true
}

// PurgeSubscription is Purge for a subscription.
func (b *Memory) PurgeSubscription(id ID, limit int) (int, error) {
	ts := b.tables()
	ts.mu.RLock()
	q := ts.queues.find(id)
	ts.mu.RUnlock()
	if q == nil {
		return 0, ErrNoAddress
	}
	return q.purge(limit)
}

// DeleteSubscription deletes a subscription with its messages. It fails with ErrNoAddress or ErrInUse.
func (b *Memory) DeleteSubscription(id ID) error {
	ts := b.tables()
	ts.mu.Lock()
	q := ts.queues.find(id)
	if q == nil {
		ts.mu.Unlock()
		return ErrNoAddress
	}
	q.mu.Lock()
	unused := q.consumers.count() == 0
	q.deleted = q.deleted || unused // set under the same lock as the check, so that no consumer can join
	q.mu.Unlock()
	if !unused {
		ts.mu.Unlock()
		return ErrInUse
	}
	ts.forgetQueue(q)
	ts.mu.Unlock()
	q.end()
	return nil
}
