package broker

import (
	"fmt"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A publish must not be confirmed if a subscription that may not lose the message (an assured target) is full. All
// assured targets are therefore checked before any subscription gets the message. Concurrent publishers can each exceed
// a limit by one message.

// refusesAt reports whether reaching limit refuses the publisher under this policy.
func (p FullPolicy) refusesAt(limit limitName, limits *quota) bool {
	isDefault := limit == maxMessages && limits.settings.defaultMessages ||
		limit == maxBytes && limits.settings.defaultBytes
	return p == RefuseWhenFull || p == RefuseUnlessLimited && isDefault
}

// copyCost returns the memory that the subscription needs for a message whose body is already paid for.
func (t *target) copyCost(m *Message) int {
	if t.queue.entry != nil && !mayBeLost(m, t.matched) {
		return stubCost // a stored message is paged out at once if memory is short
	}
	return deliveryCost(t.matched)
}

// mark sets assured on the targets that may not lose m.
func (r *route) mark(m *Message) {
	for i := range r.targets {
		t := &r.targets[i]
		if r.settings == nil {
			t.queue.mu.Lock()
		}
		t.assured = !mayBeLost(m, t.matched) && t.queue.capacity.policy(r.settings) != DropWhenFull
		if r.settings == nil {
			t.queue.mu.Unlock()
		}
	}
}

// check returns an error if an assured target has no room for the messages. The queue's lock must be held.
func (t *target) check(topic *Settings, messages ...*Message) (err error) {
	q := t.queue
	if q.deleted {
		return nil
	}
	limits := t.quotaFor(topic)
	policy := q.capacity.policy(topic)
	limit := q.capacity.exceeded(limits, allowance{}, messages...)
	if limit != withinLimits && policy.refusesAt(limit, limits) {
		err = q.capacity.refuse(limit, limits, messages)
	} else if policy == RefuseWhenFull {
		p := t.placement(messages[0], topic, nil)
		if r := p.request(); r.Payer.Receiver {
			for _, m := range messages[1:] {
				r.Quota += m.quotaSize()
			}
			_, err = q.broker.admission().Admit(journal.Request{Payer: r.Payer, Quota: r.Quota, Usage: r.Usage})
		}
	}
	if err != nil {
		return fmt.Errorf("%w, in a subscription to the topic", err)
	}
	return nil
}

// A publishRequest sums the memory, disk space and storage quota that a publish needs, so that one admission decision
// covers all subscriptions.
type publishRequest struct {
	journal.Request
	// all includes the memory of subscriptions that may lose the message, as a transaction requires.
	all bool
}

// publish adds the needs of one message to the request. The route must be marked, and the broker's lock must be held.
// publish calls assured for each assured target, with the lock of that target's queue held.
func (d *publishRequest) publish(
	b *Memory, p *addressState, r *route, m *Message, assured func(*target) error,
) (err error) {
	d.Kind = budget.Messages
	d.Payer = journal.Payer{User: m.User}
	event := isEvent(m, b.syntax())
	stored := m.Retain && len(m.Body) > 0 && p.entry != nil
	for i := range r.targets {
		t := &r.targets[i]
		if t.queue.entry != nil && !mayBeLost(m, t.matched) {
			d.Disk += deliveryDiskSize(t.matched)
			stored = true
		}
		if event && !t.assured { // Held is left out, or the largest subscriber would block the event for all
			d.Memory += t.copyCost(m)
		} else if t.assured || d.all || t.queue.of.Queue != "" {
			t.queue.mu.Lock()
			if t.assured {
				err = assured(t)
			}
			d.copy(t, r.settings, m)
			t.queue.mu.Unlock()
			if err != nil {
				return err
			}
		}
	}
	if stored {
		d.Disk += m.diskSize()
	}
	if d.all || d.Memory > 0 && !m.Retain { // the retained index pays for the body of a retained message
		d.Memory += m.cost()
	}
	if m.Retain {
		d.retain(b, p, m)
	}
	return nil
}

// copy adds the needs of one subscription's copy of a message. The lock of that queue must be held.
func (d *publishRequest) copy(t *target, topic *Settings, m *Message) {
	p := t.placement(m, topic, nil)
	r := p.request()
	if !r.Payer.Receiver && t.queue.keeps(m.QoS, t.matched) {
		d.Quota += r.Quota
	}
	if d.all || t.assured && !r.Overdraw {
		d.Memory += t.copyCost(m)
		d.Held = max(d.Held, r.Held)
	}
}

// retain adds the needs of replacing or clearing a topic's retained message. Neither a quota nor a full disk prevents
// clearing.
func (d *publishRequest) retain(b *Memory, p *addressState, m *Message) {
	switch old := b.retained.of(p); {
	case len(m.Body) > 0:
		d.Quota += m.quotaSize()
		if old != nil && old.User == m.User {
			d.Quota -= old.quotaSize()
		}
	case old != nil:
		d.Quota = 0
		d.Reserve = true
	}
	if d.all {
		d.Memory += indexCost(p.Name, b.syntax())
		d.Held = max(d.Held, budget.Idle)
	}
}

// admitPublish marks the route and decides whether to accept m. It returns the memory that it reserved, which the
// caller must release after the assured targets have taken the message.
func admitPublish(b *Memory, p *addressState, r *route, m *Message, how sendKind) (memory int, err error) {
	r.mark(m)
	if how == committed {
		return 0, nil
	}
	var d publishRequest
	if err := d.publish(b, p, r, m, func(t *target) error { return t.check(r.settings, m) }); err != nil {
		return 0, err
	}
	if m.failure != nil {
		d.Quota = 0
	}
	if how == moved {
		d.Memory = 0
	}
	if _, err := b.admission().Admit(d.Request); err != nil {
		return 0, err
	}
	return d.Memory, nil
}
