package broker

// SubscribeOptions describe a subscription with one binding.
type SubscribeOptions struct {
	ID       ID // zero for a private subscription that is deleted when its consumer closes
	Settings Settings
	Binding  Binding
	Shared   bool // several consumers may share the subscription's messages
	Volatile bool // the subscription is deleted when its last consumer closes
}

// Subscribe adds a consumer to a named subscription of JMS, which it creates if necessary. If the topic, selector or
// no-local option differs, Subscribe empties and replaces an unused subscription, and fails with ErrExclusive for one
// in use.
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

// FindSubscription returns the binding of an existing subscription.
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

// Unsubscribe deletes a subscription. It fails with ErrNoAddress, or with ErrExclusive if a consumer is active.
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
