package rooms

import (
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
)

// This file keeps the last awareness value of each member of a document, for the Yjs providers that join later.

// maxRoomAwareness limits what a newcomer downloads. Values of up to roomwire.MaxState bytes are kept beyond it.
const maxRoomAwareness = 4 << 20

// isAwareness reports whether a batch is a latest value for all members of a document.
func (r *room) isAwareness(b *roomwire.Batch) bool {
	return b.To == 0 && b.Key != "" && roomwire.IsDocument(r.name)
}

// isFor reports whether a member is a recipient of a batch. A provider also takes the awareness values of members that
// have not heard of it yet, because they do not greet it.
func (m *member) isFor(b *roomwire.Batch) bool {
	return b.IsFor(m.number) || m.provider && m.room.isAwareness(b)
}

// keepAwareness replaces the member's value by that of an entry. It keeps none if the room or the budget has no space.
func (m *member) keepAwareness(e *entry) {
	m.dropAwareness()
	r, size, held := m.room, e.size(), 0
	if len(e.record) > roomwire.MaxState {
		if r.awareness+size > maxRoomAwareness {
			return
		}
		held = roomwire.MaxBacklog // the budget refuses a large holder early
	}
	memory := r.service.options.Budget
	if memory.Reserve(budget.Subscriptions, size, held) != nil {
		return
	}
	r.awareness += size
	m.awareness = &entry{room: r, order: e.order, record: e.record, references: 1, lazy: true}
	m.awareness.freed = func() { memory.Release(budget.Subscriptions, size) }
}

func (m *member) dropAwareness() {
	if m.awareness != nil {
		m.room.awareness -= m.awareness.size()
		m.awareness.release()
		m.awareness = nil
	}
}

// queueAwareness gives a newcomer the values of the others. Its queue must be empty, because entries ascend. A member
// that resumes needs only those from before the recovery, which replays the rest.
func (r *room) queueAwareness(newcomer *member, resumed bool) {
	var values []*entry
	kept := r.recovery.kept.entries
	for _, m := range r.members {
		if m.awareness != nil && (!resumed || len(kept) == 0 || m.awareness.order < kept[0].order) {
			values = append(values, m.awareness)
		}
	}
	slices.SortFunc(values, byOrder)
	for _, e := range values {
		newcomer.feed.push(e)
	}
}
