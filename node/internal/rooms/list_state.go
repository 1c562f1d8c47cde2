package rooms

import "github.com/hyroute/hyroute/internal/roomwire"

// A listState says whether a room's member list is complete. Once it is, no former member can resume.
type listState struct {
	complete bool
	waiting  bool // a timer runs
	// mark is the number of the latest event that nobody would repeat after a restart (see witnesses).
	mark uint64
}

// review completes the list as soon as no former member is expected.
func (l *listState) review(r *room) {
	if l.complete || r.recovery.active() {
		return
	}
	wait := r.partition.listWait(r.name)
	if wait <= 0 || r.recovery.over() {
		l.finish(r)
	} else if !l.waiting {
		l.waiting = true
		r.after(wait, func() {
			l.waiting = false
			l.review(r)
		})
	}
}

func (l *listState) finish(r *room) {
	l.complete = true
	if l.mark == 0 && len(r.members) > 0 { // whoever has a lower number was in an earlier room of this name
		l.mark = r.members[0].number
	}
	r.hosting.term = r.nextNumber()
	r.hosting.takeOver(r)
	r.hosting.appoint(r)
	for _, m := range r.members {
		l.tell(m)
	}
}

// tell sends Complete, once in a membership: see memberFeed.hasSentList.
func (l *listState) tell(m *member) {
	if !l.complete || m.listComplete {
		return
	}
	m.listComplete = true
	e := m.room.hosting.event(roomwire.Complete)
	e.Mark = l.mark
	e.Sure = m.lacksNothing
	e.Missed = m.mayHaveMissed
	m.feed.completeOrder = m.room.tell(m, e).order
}

func (l *listState) newMark(r *room) uint64 {
	l.mark = r.nextNumber()
	return l.mark
}
