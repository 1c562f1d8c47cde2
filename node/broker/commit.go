package broker

import (
	"fmt"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// SendAll implements Broker.
func (b *Memory) SendAll(messages []*Message) error {
	if err := (Batch{Sends: messages}).stage(b); err != nil {
		return err
	}
	return inDoubt(b.journal.Sync())
}

// Apply implements Async.
func (b *Memory) Apply(change Change, done func(error)) { complete(b.journal, change.apply(b), done) }

// Commit implements Async. A type that embeds Memory to forward messages to other nodes must override it.
func (b *Memory) Commit(batch Batch, done func(error)) {
	for _, m := range batch.Sends {
		if m.To.Host != "" {
			done(fmt.Errorf("%w: no route to %s", ErrAway, m.To.Host))
			return
		}
	}
	if err := batch.stage(b); batch.Staged {
		done(err)
	} else {
		complete(b.journal, err, done)
	}
}

// commit applies a batch in memory, completely or not at all. The caller must have opened a journal group.
func (batch Batch) commit(b *Memory) error {
	if len(batch.Sends) == 1 && len(batch.Settlements) == 0 {
		return b.receive(batch.Sends[0].To, batch.Sends[0])
	}
	batch.Sends = allStamped(batch.Sends)
	b.whole.Lock()
	defer b.whole.Unlock()
	t := transaction{broker: b, parts: map[*queue]*Batch{}, growth: map[journal.Payer]int{}}
	if err := t.plan(batch); err != nil {
		return err
	}
	if err := t.commitQueues(); err != nil {
		return err
	}
	for _, m := range t.publishes {
		if b.send(m.To, m, committed) != nil { // the topic or its last subscription was deleted after plan
			b.Drops.Add(drops.NoSubscribers, m.To.Name, 1)
		}
	}
	b.Budget.Release(budget.Messages, t.cost)
	for _, letter := range t.dead {
		letter.move()
	}
	b.received.Add(uint64(len(batch.Sends)))
	return nil
}

// A transaction is a Batch being committed.
type transaction struct {
	broker    *Memory
	parts     map[*queue]*Batch
	publishes []*Message            // the messages that go to topics
	cost      int                   // the memory that the batch needs
	disk      int                   // the disk space that the batch needs
	holding   int                   // the largest journal.Request.Held among the receiving queues
	growth    map[journal.Payer]int // the change in each payer's storage usage
	dead      []*deadLetter
	assured   map[assuredKey]*assuredSends
}

// assuredSends are a transaction's messages that count against one quota of a subscription that may not lose them.
type assuredSends struct {
	target
	topic    *Settings
	messages []*Message
}

// An assuredKey identifies a subscription's quota, which may not have been created yet.
type assuredKey struct {
	queue    *queue
	binding  *activeBinding
	settings Settings
}

func (t *transaction) part(q *queue) *Batch {
	if t.parts[q] == nil {
		t.parts[q] = &Batch{}
	}
	return t.parts[q]
}

// plan splits a batch by queue, sums its cost, and checks the limits of the assured subscriptions.
func (t *transaction) plan(batch Batch) error {
	settled := make(map[*Delivery]bool, len(batch.Settlements))
	for _, s := range batch.Settlements {
		if _, browsed := s.Delivery.Giver.(*browser); browsed {
			continue
		}
		q, ok := s.Delivery.Giver.(*queue)
		if !ok || q.broker != t.broker {
			return ErrSettled
		}
		if part := t.part(q); !settled[s.Delivery] { // as with Settle, the first outcome counts
			part.Settlements = append(part.Settlements, s)
			settled[s.Delivery] = true
		}
	}
	t.broker.mu.RLock()
	defer t.broker.mu.RUnlock()
	for _, m := range batch.Sends {
		p, q, err := t.broker.addresses.lookup(m.To)
		if err != nil {
			return err
		}
		if q != nil {
			part := t.part(q)
			part.Sends = append(part.Sends, m)
			t.cost += m.cost() + deliveryOverhead
		} else if err := t.planPublish(p, m); err != nil {
			return err
		}
	}
	for _, x := range t.assured {
		x.queue.mu.Lock()
		err := x.check(x.topic, x.messages...)
		x.queue.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) planPublish(p *addressState, m *Message) error {
	r := newRoute(t.broker, p, m)
	defer r.free()
	if p.rejects(m, r) {
		return ErrNoAddress
	}
	r.mark(m)
	t.publishes = append(t.publishes, m)
	d := publishRequest{all: true}
	err := d.publish(t.broker, p, r, m, func(x *target) error {
		t.expect(*x, r.settings, m)
		return nil
	})
	t.growth[d.Payer] += d.Quota
	t.cost += d.Memory
	t.disk += d.Disk
	t.holding = max(t.holding, d.Held)
	return err
}

// expect records a message for an assured target, for plan to check. The lock of the target's queue must be held.
func (t *transaction) expect(x target, topic *Settings, m *Message) {
	key := assuredKey{queue: x.queue}
	if x.quotaFor(topic) != x.queue.capacity.limits() {
		key.binding = x.activeBinding
		key.settings = *topic
	}
	if t.assured == nil {
		t.assured = map[assuredKey]*assuredSends{}
	}
	if t.assured[key] == nil {
		t.assured[key] = &assuredSends{target: x, topic: topic}
	}
	t.assured[key].messages = append(t.assured[key].messages, m)
}

// commitQueues locks every queue involved, and changes all of them or none. On success t.cost is reserved.
func (t *transaction) commitQueues() error {
	for q, part := range t.parts {
		q.mu.Lock()
		defer q.mu.Unlock()
		if err := t.check(q, part); err != nil {
			return err
		}
	}
	admission := t.broker.admission()
	for payer, n := range t.growth {
		if _, err := admission.Admit(journal.Request{Payer: payer, Quota: n}); err != nil {
			return err
		}
	}
	t.cost = max(t.cost, 0)
	whole := journal.Request{Kind: budget.Messages, Memory: t.cost, Held: t.holding, Disk: t.disk}
	if _, err := admission.Admit(whole); err != nil {
		return err
	}
	for q, part := range t.parts {
		if len(part.Settlements) > 0 {
			q.loader.settled()
		}
		for _, s := range part.Settlements {
			if letter := q.unacked.settle(s.Delivery, s.Outcome); letter != nil {
				t.dead = append(t.dead, letter)
			}
		}
		for _, m := range part.Sends {
			p := direct(q, m)
			p.force()
		}
		q.dispatcher.update()
	}
	return nil
}

// check returns an error if q cannot apply its part of the batch, and adds that part's needs to the transaction. The
// queue's lock must be held.
func (t *transaction) check(q *queue, part *Batch) error {
	var freed allowance
	for _, s := range part.Settlements {
		d := s.Delivery
		if d.consumer == nil && !q.deleted {
			return ErrSettled
		}
		if s.Outcome == Accepted {
			freed.messages++
			freed.bytes += d.charge.size
			t.cost -= d.charge.cost
			if u := d.charge.usage; u != nil {
				t.growth[u.Payer] -= d.Message.quotaSize()
			}
		}
	}
	if len(part.Sends) == 0 {
		return nil
	}
	for i, m := range part.Sends {
		p := direct(q, m)
		r := p.request()
		if i > 0 { // an earlier send may displace the same message, so only the first gets the refund
			r.Quota = m.quotaSize()
		}
		t.growth[r.Payer] += r.Quota
		t.disk += r.Disk
		t.holding = max(t.holding, r.Held)
	}
	return q.capacity.check(q.capacity.limits(), freed, part.Sends...)
}
