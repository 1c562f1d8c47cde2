package session

import "github.com/hyroute/hyroute/runtime/internal/agenda"

// deadlineQueue orders the messages of all sessions by when they expire. Items are not removed when a message is
// settled, recycled or given another deadline, so each is checked when it comes first.
type deadlineQueue struct{ items agenda.Agenda[*message] }

// add schedules the message's current deadline.
func (q *deadlineQueue) add(m *message) { q.items.Add(m.at, m.id, m) }

// expireDue expires the messages whose deadline has passed.
func (q *deadlineQueue) expireDue(v *env) {
	q.items.Prune(isPending)
	for {
		at, id, m, ok := q.items.First()
		if !ok || at > v.now {
			return
		}
		q.items.Remove()
		if m.id == id {
			m.expire(v)
		}
	}
}

// isPending reports whether an item is still needed.
func isPending(_, id uint64, m *message) bool { return m.id == id && !m.settled }

// first returns the earliest deadline, if there is one.
func (q *deadlineQueue) first() (at uint64, found bool) {
	for {
		at, id, m, ok := q.items.First()
		if !ok || isPending(at, id, m) && m.at == at {
			return at, ok
		}
		q.items.Remove()
	}
}
