package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A sendKind says which limits can still refuse a message.
type sendKind uint8

const (
	newMessage       sendKind = iota // a new message: all limits apply
	movedLetter                      // a dead letter: queue and disk limits apply, but not the memory budget
	committedSend                    // part of an admitted transaction: no limit refuses it
	replayedRetained                 // a retained message for a new subscriber, which may use the disk reserve
)

// A placement adds one message to one queue. Its methods require the queue's lock.
type placement struct {
	queue   *queue
	message *Message
	matched []*Binding    // the bindings that matched, if the message comes from a topic
	limits  *limitCounter // the limits that the message counts against
	body    *sharedBody   // nil unless other queues may hold the message too
}

// direct returns the placement for a message that was sent directly to the queue.
func direct(q *queue, m *Message) placement {
	return placement{queue: q, message: m, limits: q.capacity.limits()}
}

// stored reports whether the message goes into the journal. It needs no lock.
func (p *placement) stored() bool { return p.queue.entry != nil && !mayBeLost(p.message, p.matched) }

// exceedsUnpaged reports whether a stored queue has reached the default limit for messages that cannot be paged out.
func (p *placement) exceedsUnpaged() bool {
	q := p.queue
	return q.entry != nil && !p.stored() && p.limits.settings.defaultBytes && q.capacity.limitedMemory() > defaultBytes
}

// memory returns the cost of the delivery, and that of a shared body that nobody has paid for yet.
func (p *placement) memory() (own, body int) {
	own = deliveryCost(p.matched)
	if p.queue.entry != nil {
		own += storedOverhead
	}
	switch {
	case p.body == nil:
		own += p.message.cost()
	case p.body.cost == 0:
		body = p.message.cost()
	case p.message.Stored:
		own += copyOverhead
	}
	return own, body
}

// request returns the admission request for the message in this queue. It excludes the disk space of a shared body.
func (p *placement) request() journal.Request {
	q := p.queue
	m := p.message
	own, body := p.memory()
	r := journal.Request{
		QuotaKey: q.billing.quotaKeyOf(m), Usage: q.billing.recent(), Kind: budget.Messages, Memory: own + body,
		Held: q.capacity.memory(),
	}
	if len(q.consumers.active()) == 0 { // rank by the user's total: a user with many small queues is refused first
		r.Held = max(q.capacity.memory()+budget.Idle, q.resources.admission.Quotas.Used(r.QuotaKey, r.Usage))
	}
	// A dead letter's sender was checked on sending.
	if r.QuotaKey.User != "" && (m.failure == nil || r.QuotaKey.Receiver) {
		r.Quota = m.quotaSize()
	}
	if old := q.backlog.displacedBy(m); old != nil {
		r.Quota -= refundOf(old, r.QuotaKey)
		r.BeyondBudget = old.Message.cost() >= m.cost()
	}
	q.absence.adjust(&r)
	if p.stored() {
		r.Disk = deliveryDiskSize(p.matched)
		if p.body == nil {
			r.Disk += m.diskSize()
		}
	}
	return r
}

// refundOf returns the bytes that a quota regains when d leaves the queue. For a placeholder, those are the bytes of
// the page's first message.
func refundOf(d *Delivery, quotaKey journal.QuotaKey) int {
	if d.page != nil {
		if desc := d.page.head(); desc.usage != nil && desc.usage.QuotaKey == quotaKey {
			return desc.quotaSize
		}
	} else if u := d.charge.usage; u != nil && u.QuotaKey == quotaKey {
		return d.Message.quotaSize()
	}
	return 0
}

// admit adds the message to the queue if admission control grants r. The caller must have checked the queue's limits.
func (p *placement) admit(r journal.Request) error {
	q := p.queue
	m := p.message
	ticket, err := q.resources.admission.Admit(r)
	if err != nil {
		return err
	}
	d := &Delivery{Message: m, Matched: p.matched, Again: m.Repeated, Giver: q, charge: p.charge(r.QuotaKey)}
	q.cursor.admit(d)
	q.capacity.recent().in++
	if p.stored() {
		recordMessage(ticket, d)
	}
	switch {
	case m.DeliverAt == 0:
		q.backlog.enqueue(d)
	case m.expired(time.UnixMilli(m.DeliverAt)):
		q.capacity.discard(d, drops.Expired)
	default: // even if it is already due, so that it cannot overtake a delayed message whose timer is late
		q.lastNumber++
		d.number = q.lastNumber
		recordDelivery(q, d, 0)
		q.delayed.add(d)
	}
	return nil
}

// force adds a message without checking limits, because it was admitted earlier, for example with its transaction.
func (p *placement) force() {
	own, body := p.memory()
	quotaKey := p.queue.billing.quotaKeyOf(p.message)
	// A request for memory beyond the budget cannot fail.
	_ = p.admit(journal.Request{QuotaKey: quotaKey, Kind: budget.Messages, Memory: own + body, BeyondBudget: true})
}

// charge counts the message against the queue's limits and a storage quota. Its memory must already be taken
// from the budget.
func (p *placement) charge(quotaKey journal.QuotaKey) charge {
	q := p.queue
	own, body := p.memory()
	c := charge{limits: p.limits, size: p.message.size(), cost: own}
	if p.body != nil {
		c.share = p.body.hold()
		if body > 0 {
			p.body.cost = body
		}
	}
	if quotaKey.User != "" {
		c.usage = q.billing.charge(quotaKey, p.message)
	}
	p.limits.messages++
	p.limits.size += c.size
	q.capacity.count(p.message, c.size)
	if q.absence.active.Load() {
		q.absence.add(&c, p.message)
	}
	return c
}

// put adds a message that was sent directly to a queue. It takes the queue's lock.
func put(q *queue, m *Message, how sendKind) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.absence.active.Load() {
		q.absence.put(m)
		return nil
	}
	if err := q.capacity.check(q.capacity.limits(), allowance{}, m); err != nil {
		return err
	}
	p := direct(q, m)
	r := p.request()
	if how != newMessage {
		r.Quota = 0
		r.BeyondBudget = true
	}
	return q.capacity.whileDraining(p.admit(r))
}

// offer adds a published message to the subscription, or returns why the subscription loses it; see dropReason. The
// limits that refuse the publisher were already checked by a publishRequest. offer takes the queue's lock.
func (t *target) offer(m *Message, match *topicMatch, body *sharedBody, how sendKind) error {
	q := t.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.deleted {
		return ErrNoAddress
	}
	if !q.keeps(m.QoS, t.matched) {
		return errOffline
	}
	if q.absence.active.Load() {
		overflows := q.absence.overflows()
		if overflows {
			return budget.ErrExceeded
		}
	}
	q.offering = match
	defer func() { q.offering = nil }()
	topic := match.settings
	p := t.placement(m, topic, body)
	if !t.guaranteed && isEvent(m, q.resources.syntax) {
		return q.eventGaps().offer(&p)
	}
	if match.retained > 0 {
		p.limits = cmp.Or(q.capacity.replayCounter(match.retained), p.limits)
	}
	policy := q.capacity.policy(topic)
	limit := q.capacity.exceeded(p.limits, allowance{}, m)
	if limit != withinLimits && (!t.guaranteed || policy == DropWhenFull) {
		return ErrFull
	}
	if p.exceedsUnpaged() {
		return ErrFull
	}
	r := p.request()
	if !r.QuotaKey.Receiver || t.guaranteed && policy == RefuseWhenFull {
		r.Quota = 0
	}
	r.Reserve = how == replayedRetained
	if !r.Reserve {
		r.Disk = 0
	}
	r.BeyondBudget = r.BeyondBudget || t.guaranteed || how == movedLetter || how == committedSend
	return p.admit(r)
}

func (t *target) placement(m *Message, topic *Settings, body *sharedBody) placement {
	return placement{queue: t.queue, message: m, matched: t.matched, limits: t.limitsFor(topic), body: body}
}

// keeps reports whether the subscription takes a message. Without an active consumer, it takes none whose effective QoS
// is 0.
func (q *queue) keeps(qos uint8, matched []*Binding) bool {
	return len(q.consumers.active()) > 0 ||
		qos > 0 && slices.ContainsFunc(matched, func(b *Binding) bool { return b.QoS > 0 })
}
