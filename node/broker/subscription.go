package broker

import (
	"errors"
	"fmt"
)

// Subscriber is a Broker with the named subscriptions of JMS. Its methods are atomic with respect to each other.
type Subscriber interface {
	// Subscribe adds a consumer to a subscription, which it creates if necessary. If the topic, selector or no-local
	// option differs, Subscribe empties and replaces an unused subscription, and fails with ErrExclusive for one in
	// use.
	Subscribe(s SubscribeOptions, r Receiver, o ConsumerOptions) (Consumer, error)
	// FindSubscription returns the binding of an existing subscription.
	FindSubscription(id ID) (Binding, bool)
	// Unsubscribe deletes a subscription. It fails with ErrNoAddress, or with ErrExclusive if a consumer is active.
	Unsubscribe(id ID) error
}

// SubscribeOptions describe a subscription with one binding.
type SubscribeOptions struct {
	ID       ID // zero for a private subscription that is deleted when its consumer closes
	Settings Settings
	Binding  Binding
	Shared   bool // several consumers may share the subscription's messages
	Volatile bool // the subscription is deleted when its last consumer closes
}

var errNoSubscriber = fmt.Errorf("broker: named subscriptions: %w", errors.ErrUnsupported)

// Subscribe is Subscriber.Subscribe for any Broker.
func Subscribe(b Broker, s SubscribeOptions, r Receiver, o ConsumerOptions) (Consumer, error) {
	if subscriber, ok := b.(Subscriber); ok {
		return subscriber.Subscribe(s, r, o)
	}
	return nil, errNoSubscriber
}

// FindSubscription is Subscriber.FindSubscription for any Broker.
func FindSubscription(b Broker, id ID) (Binding, bool) {
	if subscriber, ok := b.(Subscriber); ok {
		return subscriber.FindSubscription(id)
	}
	return Binding{}, false
}

// Unsubscribe is Subscriber.Unsubscribe for any Broker.
func Unsubscribe(b Broker, id ID) error {
	if subscriber, ok := b.(Subscriber); ok {
		return subscriber.Unsubscribe(id)
	}
	return errNoSubscriber
}

// Subscribe implements Subscriber.
func (b *Memory) Subscribe(s SubscribeOptions, r Receiver, o ConsumerOptions) (Consumer, error) {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	existed := ts.queues.find(s.ID) != nil
	ts.journal.Hold()
	defer ts.journal.Release()
	s.Settings.Transient = s.Settings.Transient || s.Volatile
	q, err := ts.openSubscription(s.ID, s.Settings, false)
	if err != nil {
		return nil, err
	}
	if q.active() && (!s.Shared || !q.shared) {
		return nil, ErrExclusive
	}
	if !existed {
		q.volatile = q.volatile || s.Volatile
	}
	q.shared = s.Shared
	var c *consumer
	if err = q.bindings.replace(s.Binding, true); err == nil {
		c, err = q.consumers.add(r, o)
	}
	if err == nil {
		return c, nil
	}
	if !existed {
		ts.deleteQueue(q)
	}
	return nil, err
}

// FindSubscription implements Subscriber.
func (b *Memory) FindSubscription(id ID) (Binding, bool) {
	ts := b.tables()
	ts.mu.RLock()
	defer ts.mu.RUnlock()
	if q := ts.queues.find(id); q != nil {
		for _, binding := range q.bindings.all() {
			return binding.Binding, true
		}
	}
	return Binding{}, false
}

// Unsubscribe implements Subscriber.
func (b *Memory) Unsubscribe(id ID) error {
	ts := b.tables()
	ts.mu.Lock()
	defer ts.mu.Unlock()
	q := ts.queues.find(id)
	if q == nil {
		return ErrNoAddress
	}
	if q.active() {
		return ErrExclusive
	}
	ts.deleteQueue(q)
	return nil
}

// active reports whether the queue has a consumer that is not suspended.
func (q *queue) active() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.consumers.active()) > 0
}

// deleteIfOrphaned deletes a volatile subscription that has no consumers.
func (q *queue) deleteIfOrphaned() {
	if !q.volatile {
		return
	}
	q.tables.mu.Lock() // keeps Subscribe from adding a consumer meanwhile
	q.mu.Lock()
	orphaned := q.consumers.count() == 0
	q.mu.Unlock()
	if orphaned {
		q.tables.forgetQueue(q)
	}
	q.tables.mu.Unlock()
	if orphaned {
		q.end()
	}
}
