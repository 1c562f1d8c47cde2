package broker

import (
	"fmt"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// SendAll implements Broker.
func (b *Memory) SendAll(messages []*Message) error {
	if err := b.stage(Batch{Sends: messages}); err != nil {
		return err
	}
	return inDoubt(b.resources().journal.Sync())
}

// Commit implements Broker. A type that embeds Memory to forward messages to other nodes must override it.
func (b *Memory) Commit(batch Batch, done func(error)) {
	for _, m := range batch.Sends {
		if m.To.Host != "" {
			done(fmt.Errorf("%w: no route to %s", ErrAway, m.To.Host))
			return
		}
	}
	if err := b.stage(batch); batch.Staged {
		done(err)
	} else {
		complete(b.resources().journal, err, done)
	}
}

// commit applies a batch in memory, completely or not at all. The caller must have opened a journal group.
func (b *Memory) commit(batch Batch) error {
	ts := b.tables()
	if len(batch.Sends) == 1 && len(batch.Settlements) == 0 {
		return ts.receive(batch.Sends[0].To, batch.Sends[0])
	}
	batch.Sends = stampAll(batch.Sends)
	b.multiQueue.Lock()
	defer b.multiQueue.Unlock()
	t := transaction{tables: ts, parts: map[*queue]*Batch{}, growth: map[journal.QuotaKey]int{}}
	if err := t.plan(batch); err != nil {
		return err
	}
	if err := t.commitQueues(); err != nil {
		return err
	}
	for _, m := range t.publishes {
		if ts.send(m.To, m, committedSend) != nil { // the topic or its last subscription was deleted after plan
			ts.drops.Add(drops.NoSubscribers, m.To.Name, 1)
		}
	}
	ts.budget.Release(budget.Messages, t.cost)
	for _, letter := range t.dead {
		letter.move()
	}
	ts.dropAnswers(t.unclaimed)
	ts.received.Add(uint64(len(batch.Sends)))
	return nil
}

// A transaction is a Batch being committed.
type transaction struct {
	tables     *tables
	parts      map[*queue]*Batch
	publishes  []*Message               // the messages that go to topics
	unclaimed  int                      // the messages to temporary addresses that have ended
	cost       int                      // the memory that the batch needs
	disk       int                      // the disk space that the batch needs
	holding    int                      // the largest journal.Request.Held among the receiving queues
	growth     map[journal.QuotaKey]int // the change in each quota's usage
	dead       []*deadLetter
	guaranteed map[guaranteedKey]*guaranteedSends
}

// guaranteedSends are a transaction's messages that count against one limit counter of a subscription that may not lose
// them.
type guaranteedSends struct {
	target
	topic    *Settings
	messages []*Message
}

// A guaranteedKey identifies a subscription's limit counter, which may not have been created yet.
type guaranteedKey struct {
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

// plan splits a batch by queue, sums its cost, and checks the limits of the guaranteed subscriptions.
func (t *transaction) plan(batch Batch) error {
	settled := make(map[*Delivery]bool, len(batch.Settlements))
	for _, s := range batch.Settlements {
		if _, browsed := s.Delivery.Giver.(*browser); browsed {
			continue
		}
		q, ok := s.Delivery.Giver.(*queue)
		if !ok || q.tables != t.tables {
			return ErrSettled
		}
		if part := t.part(q); !settled[s.Delivery] { // as with Settle, the first outcome counts
			part.Settlements = append(part.Settlements, s)
			settled[s.Delivery] = true
		}
	}
	t.tables.mu.RLock()
	defer t.tables.mu.RUnlock()
	for _, m := range batch.Sends {
		addr, q, err := t.tables.addresses.lookup(m.To)
		if err != nil && m.To.Temporary {
			t.unclaimed++
			continue
		}
		if err != nil {
			return err
		}
		if q != nil {
			part := t.part(q)
			part.Sends = append(part.Sends, m)
			t.cost += m.cost() + deliveryOverhead
		} else if err := t.planPublish(addr, m); err != nil {
			return err
		}
	}
	for _, sends := range t.guaranteed {
		sends.queue.mu.Lock()
		err := sends.check(sends.topic, sends.messages...)
		sends.queue.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *transaction) planPublish(addr *addressState, m *Message) error {
	match := t.tables.matchTopic(addr, m)
	defer match.free()
	if addr.rejects(m, match) {
		return ErrNoAddress
	}
	match.markGuaranteed(m)
	t.publishes = append(t.publishes, m)
	needs := publishRequest{syntax: t.tables.syntax, retained: &t.tables.retained, transactional: true}
	err := needs.addPublish(addr, match, m, func(to *target) error {
		t.expect(*to, match.settings, m)
		return nil
	})
	t.growth[needs.QuotaKey] += needs.Quota
	t.cost += needs.Memory
	t.disk += needs.Disk
	t.holding = max(t.holding, needs.Held)
	return err
}

// expect records a message for a guaranteed target, for plan to check. The lock of the target's queue must be held.
func (t *transaction) expect(to target, topic *Settings, m *Message) {
	key := guaranteedKey{queue: to.queue}
	if to.limitsFor(topic) != to.queue.capacity.limits() {
		key.binding = to.activeBinding
		key.settings = *topic
	}
	if t.guaranteed == nil {
		t.guaranteed = map[guaranteedKey]*guaranteedSends{}
	}
	if t.guaranteed[key] == nil {
		t.guaranteed[key] = &guaranteedSends{target: to, topic: topic}
	}
	t.guaranteed[key].messages = append(t.guaranteed[key].messages, m)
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
	admission := &t.tables.admission
	for quotaKey, n := range t.growth {
		if _, err := admission.Admit(journal.Request{QuotaKey: quotaKey, Quota: n}); err != nil {
			return t.whileDraining(err)
		}
	}
	t.cost = max(t.cost, 0)
	total := journal.Request{Kind: budget.Messages, Memory: t.cost, Held: t.holding, Disk: t.disk}
	if _, err := admission.Admit(total); err != nil {
		return t.whileDraining(err)
	}
	for q, part := range t.parts {
		if len(part.Settlements) > 0 {
			q.loader.settled()
		}
		for _, s := range part.Settlements {
			letter := q.unacked.settle(s.Delivery, s.Outcome)
			if letter != nil {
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

// whileDraining is that of capacity, for the first receiving queue whose consumers are freeing resources. The queues'
// locks must be held.
func (t *transaction) whileDraining(err error) error {
	for q, part := range t.parts {
		if len(part.Sends) > 0 && Room(err) == nil {
			err = q.capacity.whileDraining(err)
		}
	}
	return err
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
				t.growth[u.QuotaKey] -= d.Message.quotaSize()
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
		t.growth[r.QuotaKey] += r.Quota
		t.disk += r.Disk
		t.holding = max(t.holding, r.Held)
	}
	if q.absence.active.Load() { // it refuses nobody, and is deleted if it takes too much memory
		return nil
	}
	return q.capacity.check(q.capacity.limits(), freed, part.Sends...)
}
