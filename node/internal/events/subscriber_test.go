package events

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
)

// latency is how long a change may take to reach the publisher, with a margin.
const latency = 4 * batchPause

// A history has the times at which a subject arrived and left for good, in turns. Reconnects are not in it.
type history []time.Time

func (h history) present() bool { return len(h)%2 == 1 }

// goneFor reports whether the subject had been gone for that long at some time.
func (h history) goneFor(duration time.Duration, at time.Time) bool {
	for i := 1; i < len(h); i += 2 {
		if at.Sub(h[i]) >= duration && (i+1 == len(h) || at.Before(h[i+1].Add(latency))) {
			return true
		}
	}
	return false
}

// published is an event or a notice, as a subscriber reads it.
type published struct {
	ID, Type  string
	Timestamp time.Time
	Sequence  int64
	Data      struct {
		Subject
		Type string
	}
	topic  string
	handed time.Time // to the laggard, for the first time
}

func decode(m *broker.Message) (e published) {
	must(0, json.Unmarshal(m.Body, &e))
	e.topic = m.To.Name
	return e
}

// A subscriber checks each event against the truth, and builds its own picture from them.
type subscriber struct {
	config  destinations.Events
	truth   map[Subject]history
	readLog func(room string) string

	bodies   map[string]string // by ID
	all      []published       // without repeats
	sequence int64
	present  map[Subject]bool
	logs     map[string]string    // as read after the last event
	changed  map[string]time.Time // in this term of the owner
	tally    map[string]int
}

func (s *subscriber) receive(m *broker.Message) error {
	e := decode(m)
	if first, repeated := s.bodies[e.ID]; repeated {
		s.tally["repeats"]++
		return require(first == string(m.Body), "two events have one ID: %s and %s", first, m.Body)
	}
	if e.Sequence <= s.sequence || m.ID != e.ID || m.To.Name != "$SYS.events."+e.Type || !s.config.Publishes(e.Type) {
		return fmt.Errorf("after sequence %d, on %s with the ID %s: %s", s.sequence, m.To.Name, m.ID, m.Body)
	}
	s.bodies[e.ID], s.sequence = string(m.Body), e.Sequence
	s.all = append(s.all, e)
	s.tally[e.Type]++
	if err := s.apply(e, e.Timestamp); err != nil {
		return fmt.Errorf("%s: %w", m.Body, err)
	}
	return nil
}

func (s *subscriber) apply(e published, at time.Time) error {
	subject, room := e.Data.Subject, Subject{Room: e.Data.Room}
	switch e.Type {
	case logDeleted:
		delete(s.logs, room.Room)
		return nil
	case logChanged:
		last := s.changed[room.Room]
		s.logs[room.Room], s.changed[room.Room] = s.readLog(room.Room), at
		return require(at.Sub(last) >= s.config.LogInterval, "the last one was at %v", last)
	case memberJoined:
		if s.config.Publishes(roomOccupied) && !s.present[room] {
			return fmt.Errorf("the room is not occupied")
		}
	case roomVacated:
		for other := range s.present {
			if other.Room == room.Room && other != room {
				return fmt.Errorf("%v has not left", other)
			}
		}
	}
	switch h := s.truth[subject]; {
	case e.Type != subject.eventType(!s.present[subject]):
		return fmt.Errorf("that was announced already")
	case s.present[subject]:
		delete(s.present, subject)
		return require(h.goneFor(s.config.Grace, at), "that is false; it arrived and left at %v", h)
	default:
		s.present[subject] = true
		return require(slices.ContainsFunc(h, func(t time.Time) bool { return !t.After(at) }), "it was never there")
	}
}

func (s *subscriber) compare(rooms []string) error {
	for subject, h := range s.truth {
		if want := h.present() && s.config.Publishes(subject.eventType(true)); s.present[subject] != want {
			return fmt.Errorf("%+v is announced as present: %t, want %t", subject, s.present[subject], want)
		}
	}
	for _, room := range rooms {
		if got, want := s.logs[room], s.readLog(room); got != want {
			return fmt.Errorf("by the events, the log of %s is %q, but it is %q", room, got, want)
		}
	}
	return nil
}

// checkSequenceRule applies the manual's rule to the events in a random order. The last event of each kind about each
// subject must be the last one handled.
func (s *subscriber) checkSequenceRule(random *rand.Rand) error {
	type key struct {
		kind string
		data Subject
	}
	keyOf := func(e published) key {
		kind, _, _ := strings.Cut(e.Type, ".")
		return key{kind, e.Data.Subject}
	}
	handled := map[key]published{}
	for _, i := range random.Perm(len(s.all)) {
		if e := s.all[i]; handled[keyOf(e)].Sequence < e.Sequence {
			handled[keyOf(e)] = e
		}
	}
	present, logs := map[Subject]bool{}, map[string]bool{}
	for _, e := range handled {
		if subject := e.Data.Subject; e.Type == subject.eventType(true) {
			present[subject] = true
		} else if e.Type == logChanged {
			logs[subject.Room] = true
		}
	}
	sameLogs := slices.Equal(slices.Sorted(maps.Keys(logs)), slices.Sorted(maps.Keys(s.logs)))
	return require(maps.Equal(present, s.present) && sameLogs, "out of order, the rule for sequence gives %v and %v",
		present, logs)
}

func require(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
