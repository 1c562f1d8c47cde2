package broker

import (
	"fmt"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// A publish must not be confirmed if a subscription that may not lose the message (a guaranteed target) is full. All
// guaranteed targets are therefore checked before any subscription gets the message. Concurrent publishers can each
// exceed a limit by one message.

// copyCost returns the memory that the subscription needs for a message whose body is already paid for.
func (t *target) copyCost(m *Message) int {
	if t.queue.entry != nil && !mayBeLost(m, t.matched) {
		return descriptorCost // a stored message is paged out at once if memory is short
	}
	return deliveryCost(t.matched)
}

// markGuaranteed sets guaranteed on the targets that may not lose m.
func (match *topicMatch) markGuaranteed(m *Message) {
	for i := range match.targets {
		t := &match.targets[i]
		if match.settings == nil {
			t.queue.mu.Lock()
		}
		t.guaranteed = !m.LastWill && !mayBeLost(m, t.matched) &&
			t.queue.capacity.policy(match.settings) != DropWhenFull
		if match.settings == nil {
			t.queue.mu.Unlock()
		}
	}
}

// check returns an error if a guaranteed target has no room for the messages. The queue's lock must be held.
func (t *target) check(topic *Settings, messages ...*Message) (err error) {
	q := t.queue
	if q.deleted {
		return nil
	}
	limits := t.limitsFor(topic)
	policy := q.capacity.policy(topic)
	limit := q.capacity.exceeded(limits, allowance{}, messages...)
	if limit != withinLimits && policy != DropWhenFull {
		err = q.capacity.refuse(limit, limits, messages)
	} else if policy == RefuseWhenFull {
		p := t.placement(messages[0], topic, nil)
		if r := p.request(); r.QuotaKey.Receiver {
			for _, m := range messages[1:] {
				r.Quota += m.quotaSize()
			}
			_, err = q.resources.admission.Admit(journal.Request{QuotaKey: r.QuotaKey, Quota: r.Quota, Usage: r.Usage})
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
	syntax   address.Syntax
	retained *retainedIndex
	// transactional includes the memory of subscriptions that may lose the message, as a transaction requires.
	transactional bool
}

// addPublish adds the needs of one message to the request. The match must be marked, and the broker's lock must be
// held. addPublish calls guaranteed for each guaranteed target, with the lock of that target's queue held.
func (needs *publishRequest) addPublish(
	addr *addressState, match *topicMatch, m *Message, guaranteed func(*target) error,
) (err error) {
	needs.Kind = budget.Messages
	needs.QuotaKey = journal.QuotaKey{User: m.User}
	event := isEvent(m, needs.syntax)
	stored := m.Retain && len(m.Body) > 0 && addr.entry != nil
	for i := range match.targets {
		t := &match.targets[i]
		if t.queue.absence.active.Load() || t.queue.cursor.isBehind() {
			continue
		}
		if t.queue.entry != nil && !mayBeLost(m, t.matched) {
			needs.Disk += deliveryDiskSize(t.matched)
			stored = true
		}
		if event && !t.guaranteed { // Held is left out, or the largest subscriber would block the event for all
			needs.Memory += t.copyCost(m)
		} else if t.guaranteed || needs.transactional || t.queue.destination.Queue != "" {
			t.queue.mu.Lock()
			if t.guaranteed {
				err = guaranteed(t)
			}
			needs.addCopy(t, match.settings, m)
			t.queue.mu.Unlock()
			if err != nil {
				return err
			}
		}
	}
	if stored {
		needs.Disk += m.diskSize()
	}
	// The retained index pays for the body of a retained message.
	if needs.transactional || needs.Memory > 0 && !m.Retain {
		needs.Memory += m.cost()
	}
	if m.Retain {
		needs.addRetained(addr, m)
	}
	return nil
}

// addCopy adds the needs of one subscription's copy of a message. The lock of that queue must be held.
func (needs *publishRequest) addCopy(t *target, topic *Settings, m *Message) {
	p := t.placement(m, topic, nil)
	r := p.request()
	if !r.QuotaKey.Receiver && t.queue.keeps(m.QoS, t.matched) {
		needs.Quota += r.Quota
	}
	if needs.transactional || t.guaranteed && !r.BeyondBudget {
		needs.Memory += t.copyCost(m)
		needs.Held = max(needs.Held, r.Held)
	}
}

// addRetained adds the needs of replacing or clearing a topic's retained message. Neither a quota nor a full disk
// prevents clearing.
func (needs *publishRequest) addRetained(addr *addressState, m *Message) {
	switch old := needs.retained.of(addr); {
	case len(m.Body) > 0:
		needs.Quota += m.quotaSize()
		if old != nil && old.User == m.User {
			needs.Quota -= old.quotaSize()
		}
	case old != nil:
		needs.Quota = 0
		needs.Reserve = true
	}
	if needs.transactional {
		needs.Memory += indexCost(addr.Name, needs.syntax)
		needs.Held = max(needs.Held, budget.Idle)
	}
}

// admitPublish marks the guaranteed targets and decides whether to accept m. It returns the memory that it reserved,
// which the caller must release after the guaranteed targets have taken the message.
func (ts *tables) admitPublish(
	addr *addressState, match *topicMatch, m *Message, how sendKind,
) (memory int, err error) {
	match.markGuaranteed(m)
	if how == committedSend {
		return 0, nil
	}
	needs := publishRequest{syntax: ts.syntax, retained: &ts.retained}
	check := func(t *target) error { return t.check(match.settings, m) }
	if err := needs.addPublish(addr, match, m, check); err != nil {
		return 0, err
	}
	if m.failure != nil {
		needs.Quota = 0
	}
	if how == movedLetter {
		needs.Memory = 0
	}
	if _, err := ts.admission.Admit(needs.Request); err != nil {
		return 0, match.whileDraining(err)
	}
	return needs.Memory, nil
}

// whileDraining is that of capacity, for the first guaranteed target whose consumers are freeing resources.
func (match *topicMatch) whileDraining(err error) error {
	for i := 0; i < len(match.targets) && Room(err) == nil; i++ {
		if t := &match.targets[i]; t.guaranteed {
			t.queue.mu.Lock()
			err = t.queue.capacity.whileDraining(err)
			t.queue.mu.Unlock()
		}
	}
	return err
}
