package broker

import (
	"cmp"
	"slices"
)

// A broker at a subscriber's node has no publishers. Its histories mirror those of the queue owner, and get their
// messages through the methods in this file.

// Mirror empties the history, and continues it after a position of the queue owner's. It must have no Cursor. needed
// is called when the messages change that the holds need. It must not block or call the broker.
func (hold *Hold) Mirror(head uint64, needed func(Progress)) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dropAllBut(needs{after: h.head})
	hold.mirrors = true
	h.head = head
	h.report = needed
	h.reported = Progress{After: head}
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

// Lacking returns the last position that the hold needs and the history lacks, or 0, and what it does not lack.
func (hold *Hold) Lacking() (last uint64, has Progress) {
	h := hold.history
	h.mu.Lock()
	defer h.mu.Unlock()
	lacks := needs{after: h.before()}
	for p := hold.done.NextMissing(hold.Position() + 1); p <= h.before(); p = hold.done.NextMissing(p + 1) {
		if h.entry(p) == nil {
			lacks.gaps.Add(p, p)
		}
	}
	return lacks.gaps.Last(), progressOf(new(lacks.unneeded()))
}

// AddOlder adds a result of the queue owner's ReadBack.
func (hold *Hold) AddOlder(at []uint64, newestFirst []*Message) {
	h := hold.history
	added := make([]historyEntry, 0, len(newestFirst))
	h.tables.mu.RLock()
	for i, m := range slices.Backward(newestFirst) {
		settings := h.tables.addresses.settingsOfTopic(*topicOf(m))
		added = append(added, historyEntry{position: at[i], message: m, settings: settings})
	}
	h.tables.mu.RUnlock()
	h.mu.Lock()
	defer h.mu.Unlock()
	added = slices.DeleteFunc(added, func(e historyEntry) bool {
		return e.position > h.before() || h.entry(e.position) != nil
	})
	for _, e := range added {
		h.olderSize += e.cost()
		h.grow(e.cost())
	}
	h.older = append(added, h.older...)
	slices.SortFunc(h.older, func(a, b historyEntry) int { return cmp.Compare(a.position, b.position) })
	h.activate()
}

// ForwardDeadLetters makes the broker pass its dead letters to forward, which may block. An error that is ErrFull
// leaves the message in its queue for a retry.
func (b *Memory) ForwardDeadLetters(forward func(*Message) error) {
	b.resources().forwardLetter = forward
}
