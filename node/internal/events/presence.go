package events

import (
	"container/list"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// A presence is the state of a user, member or room that is present, or was so within the grace period.
type presence struct {
	subject   Subject
	live      bool
	members   int       // for a room: the number of its live members
	missed    time.Time // when its absence began
	since     time.Time // when its grace period began, which an excuse postpones
	restored  bool      // an earlier queue owner announced it; a member has not returned since
	announced bool
	entry     *journal.Entry // while it is announced
	arrival   *list.Element  // while it waits to be announced
	absence   *list.Element  // after the grace period, until its departure is announced
	departure *list.Element  // after that, until its end is announced
}

// A presenceTracker compares who is present with what has been announced, and turns the difference into events. It
// keeps no queue of events, so its size stays bounded while none can be published. One goroutine uses it.
type presenceTracker struct {
	config  destinations.Events
	lag     lag.Source
	excuses *lag.Excuses
	journal *journal.Journal // nil in memory
	memory  *account
	// published says which of user.online, room.occupied and member.joined are configured.
	published map[string]bool

	states     map[Subject]*presence
	arrivals   list.List // a room comes before its members
	absences   list.List // by since, and so by deadline; a room comes after its members
	departures list.List // in the same order
	started    time.Time
	disrupted  time.Time // when clients were last forced to reconnect
}

// report records whether a user or member is present. A subject that is not live must have been present at some time
// since its previous report.
func (t *presenceTracker) report(subject Subject, live bool, now time.Time) {
	var room *presence
	if subject.Member != "" {
		room = t.state(Subject{Room: subject.Room})
	}
	p := t.state(subject)
	if room != nil && live && !p.live {
		room.members++
		p.restored = false
	} else if room != nil && !live && p.live {
		room.members--
	}
	t.setLive(p, live, now)
	if room != nil {
		t.setLive(room, room.members > 0, now)
	}
}

func (t *presenceTracker) state(subject Subject) *presence {
	p := t.states[subject]
	if p == nil {
		p = &presence{subject: subject}
		t.states[subject] = p
		t.memory.charge(subject, 1)
		if t.published[subject.eventType(true)] {
			p.arrival = t.arrivals.PushBack(p)
		}
	}
	return p
}

func (t *presenceTracker) setLive(p *presence, live bool, now time.Time) {
	unlink(&t.absences, &p.absence)
	unlink(&t.departures, &p.departure)
	p.live = live
	if !live {
		p.missed = now
		p.since = now
		p.absence = t.absences.PushBack(p)
	}
}

func unlink(from *list.List, e **list.Element) {
	if *e != nil {
		from.Remove(*e)
		*e = nil
	}
}

// restore loads a subject that an earlier queue owner announced. The subject counts as absent until a Source reports
// it.
func (t *presenceTracker) restore(e *journal.Entry, subject Subject) {
	if t.published[subject.eventType(true)] {
		p := t.state(subject)
		unlink(&t.arrivals, &p.arrival)
		p.announced = true
		p.restored = true
		p.entry = e
	}
}

// start begins the grace period of all restored subjects, members before rooms.
func (t *presenceTracker) start(now time.Time) {
	t.started = now
	t.disrupted = now
	for _, members := range []bool{true, false} {
		for subject, p := range t.states {
			if members == (subject.Member != "") {
				t.setLive(p, false, now)
			}
		}
	}
}

// deadline returns when the grace period of an absence that began at since ends. It is monotonic in since, which keeps
// t.absences ordered by deadline.
func (t *presenceTracker) deadline(since time.Time) time.Time {
	usual := lag.Grace{Since: since, Length: t.config.Grace, Lag: t.lag}.End()
	from := t.disrupted
	if from.After(since) { // cap at since, so that repeated disruptions cannot postpone the deadline for ever
		from = since
	}
	if extended := from.Add(t.config.RecoveryGrace); extended.After(usual) {
		return extended
	}
	return usual
}

// excused reports whether a node has been connecting a client that would make the subject present. A room keeps such a
// member listed by itself, except through a restart, after which it waits for the same clients as this does.
func (t *presenceTracker) excused(p *presence, now time.Time) bool {
	awaits := func(client lag.Client, since time.Time) bool {
		return now.Before(lag.Grace{Since: since, Length: t.config.Grace, Lag: t.excuses.Extend(nil, client)}.End())
	}
	if p.subject.Room == "" {
		return awaits(lag.User(p.subject.User), p.missed)
	}
	return p.restored && (awaits(lag.Unknown, t.started) || awaits(lag.Sessionless, t.started))
}

// due returns at most limit events, in the order in which they must be published.
func (t *presenceTracker) due(now time.Time, limit int) (events []event) {
	for t.absences.Len() > 0 {
		p := t.absences.Front().Value.(*presence)
		if now.Before(t.deadline(p.since)) {
			break
		}
		if t.excused(p, now) {
			p.since = now
			t.absences.MoveToBack(p.absence)
			continue
		}
		unlink(&t.absences, &p.absence)
		if p.announced {
			p.departure = t.departures.PushBack(p)
		} else {
			t.forget(p)
		}
	}
	for e := t.departures.Front(); e != nil && len(events) < limit; e = e.Next() {
		p := e.Value.(*presence)
		events = append(events, event{p.subject.eventType(false), p.subject, func(journal.Ticket) { t.forget(p) }})
	}
	for e := t.arrivals.Front(); e != nil && len(events) < limit; e = e.Next() {
		p := e.Value.(*presence)
		events = append(events, event{p.subject.eventType(true), p.subject, func(ticket journal.Ticket) {
			unlink(&t.arrivals, &p.arrival)
			p.announced = true
			p.entry = ticket.Add(journal.Event, p.subject.appendTo(journal.Encoder{}.Uint(presenceEntry)))
		}})
	}
	return events
}

func (t *presenceTracker) forget(p *presence) {
	unlink(&t.arrivals, &p.arrival)
	unlink(&t.departures, &p.departure)
	delete(t.states, p.subject)
	t.journal.Delete(p.entry)
	t.memory.charge(p.subject, -1)
}

func (t *presenceTracker) idle() bool {
	return t.arrivals.Len()+t.absences.Len()+t.departures.Len() == 0
}
