package broker

import "slices"

// A broker at a subscriber's node has no publishers. Its histories mirror those of the queue owner, and get their
// messages through the methods in this file.

// Mirror empties the history, and continues it after a position of the queue owner's. It must have no Cursor. needed
// is called when the position changes after which the holds need all messages. It must not block or call the broker.
func (hold *Hold) Mirror(head uint64, needed func(after uint64)) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropOldest(len(h.entries))
	hold.mirrors = true
	h.head = head
	h.report = needed
	h.reported = head
	for other := range h.holds {
		other.position.Store(head)
	}
}

// Append gives the next message to the history and to its subscriptions.
func (hold *Hold) Append(m *Message) {
	h := hold.history
	ts := h.tables
	match := matchPool.Get().(*topicMatch)
	defer match.free()
	body := newSharedBody()
	defer body.release(ts.resources)
	ts.mu.RLock()
	match.settings = ts.addresses.settingsOfTopic(*topicOf(m))
	match.sets = append(match.sets, h.set)
	match.addTargets(h.set, topicOf(m), m, ts.syntax)
	match.mirrored = true
	match.lockHistories()
	defer match.unlockHistories()
	ts.mu.RUnlock()
	_ = match.fanOut(ts.resources, m, body, newMessage) // a mirrored message is never refused
}

// EndSubscriptions deletes the subscriptions of a mirror that has lost the queue owner.
func (hold *Hold) EndSubscriptions() {
	h := hold.history
	h.tables.mu.RLock()
	bindings := slices.Clone(h.set.members)
	h.tables.mu.RUnlock()
	for _, binding := range bindings {
		binding.queue.cursor.Leave()
		binding.queue.Delete()
	}
}

// Before returns the position before the history's oldest message.
func (hold *Hold) Before() uint64 {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.before()
}

// Prepend adds the result of the queue owner's ReadBack, unless the history no longer begins after through.
func (hold *Hold) Prepend(through uint64, newestFirst []*Message) {
	h := hold.history
	older := make([]historyEntry, 0, len(newestFirst))
	size := 0
	h.tables.mu.RLock()
	for _, m := range slices.Backward(newestFirst) {
		entry := historyEntry{message: m, settings: h.tables.addresses.settingsOfTopic(*topicOf(m))}
		older = append(older, entry)
		size += entry.cost()
	}
	h.tables.mu.RUnlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.before() == through {
		h.entries = append(older, h.entries...)
		h.grow(size)
		h.activate()
	}
}

// ForwardDeadLetters makes the broker pass its dead letters to forward, which may block. An error that is ErrFull
// leaves the message in its queue for a retry.
func (b *Memory) ForwardDeadLetters(forward func(*Message) error) {
	b.resources().forwardLetter = forward
}
