package engine

// queryWindow limits the unanswered registry queries to one node, so that a burst of answers cannot overflow the node's
// send queue. Further queries wait in FIFO order.
type queryWindow struct {
	open    int       // queries that were sent and are unanswered
	waiting []*lookup // ordered by job number
}

// add sends a lookup's query as soon as the window has room.
func (w *queryWindow) add(l *lookup) {
	l.queued = true
	w.waiting = append(w.waiting, l)
	w.advance()
}

// done frees the slot of a query that was answered or has timed out.
func (w *queryWindow) done() {
	w.open--
	w.advance()
}

func (w *queryWindow) advance() {
	for len(w.waiting) > 0 {
		l := w.waiting[0]
		t := l.table
		if w.open >= t.numbers.Queries {
			return
		}
		w.waiting[0] = nil
		w.waiting = w.waiting[1:]
		w.open++
		l.queued = false
		t.jobs.expect(l.job, l)
		l.node.query(l.job, l.entity)
		t.timers.set(l, t.now+t.numbers.Read)
	}
}

// restore adds a lookup that was read from a snapshot and has an open query.
func (w *queryWindow) restore(l *lookup) {
	if !l.queued {
		w.open++
		l.table.jobs.expect(l.job, l)
		return
	}
	w.waiting = append(w.waiting, l)
	for i := len(w.waiting) - 1; i > 0 && w.waiting[i-1].job > l.job; i-- {
		w.waiting[i-1], w.waiting[i] = l, w.waiting[i-1]
	}
}
