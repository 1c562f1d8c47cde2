package engine

import "github.com/hyroute/hyroute/runtime/internal/agenda"

// timer is embedded in every table entry that has a timeout.
type timer struct {
	id    uint64 // ID of the entry; breaks ties between timers that are due at the same time
	due   uint64 // absolute time; 0 if the timer is stopped
	owner timed
}

// timed is a table entry with an embedded timer.
type timed interface {
	state() *timer
	marker
	// timeout runs when the timer is due. The timer is stopped by then.
	timeout()
}

func (t *timer) number() uint64 { return t.id }
func (t *timer) state() *timer  { return t }
func (t *timer) stopTimer()     { t.due = 0 }

// timerQueue fires the timers of all parts in one deterministic order. Stopped and rescheduled timers are removed
// lazily: a queue item is valid only while its timer still has the same due time and ID. The ID is compared because
// messages, and their timers with them, are recycled.
type timerQueue struct{ items agenda.Agenda[*timer] }

// set starts or reschedules the timer of an entry. A due time of 0 stops the timer.
func (q *timerQueue) set(owner timed, due uint64) {
	t := owner.state()
	t.due = due
	t.owner = owner
	owner.mark()
	if due != 0 {
		q.items.Add(due, t.id, t)
	}
}

// isRunning reports whether a queue item is valid.
func isRunning(due, id uint64, t *timer) bool { return t.due == due && t.id == id }

// fire runs all timers that are due.
func (q *timerQueue) fire(now uint64) {
	q.items.Prune(isRunning)
	for {
		due, id, t, ok := q.items.First()
		if !ok || due > now {
			return
		}
		q.items.Remove()
		if isRunning(due, id, t) {
			t.stopTimer()
			t.owner.mark()
			t.owner.timeout()
		}
	}
}

// next returns the time at which the earliest timer is due, or 0 if no timer is running.
func (q *timerQueue) next() uint64 {
	for {
		due, id, t, ok := q.items.First()
		if !ok || isRunning(due, id, t) {
			return due
		}
		q.items.Remove()
	}
}
