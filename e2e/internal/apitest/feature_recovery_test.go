package apitest

import (
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/testbed/control"
)

// latest returns the last event of a kind that is addressed to `to`.
func latest(events []control.Event, kind, to string) control.Event {
	for _, e := range slices.Backward(events) {
		if e.Kind == kind && e.To == to {
			return e
		}
	}
	return control.Event{}
}

func sameNames(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func (p *participant) saw(match func(control.Event) bool) bool {
	return slices.ContainsFunc(p.Events(), match)
}

func (p *participant) has(kind, id string) bool {
	return p.saw(func(e control.Event) bool { return e.Kind == kind && e.ID == id })
}

// bulk is far more bytes than idle participants exchange within testbed.Timeout.
const bulk = 200_000

func (s *featureScenario) traffic() (bytes int64) {
	for _, p := range s.all {
		bytes += p.router.Passed.Load()
	}
	return bytes
}

// until waits for a condition on a participant's events. On a busy machine sessions slow down so much that a large
// transfer can outlast the timeout, which is therefore extended while data moves.
func (s *featureScenario) until(p *participant, met func([]control.Event) bool) bool {
	for range 10 {
		before := s.traffic()
		if ok := p.Until(met); ok || s.traffic()-before < bulk {
			return ok
		}
	}
	return false
}

// find waits for the first matching event.
func (s *featureScenario) find(p *participant, match func(control.Event) bool) (found control.Event, ok bool) {
	ok = s.until(p, func(events []control.Event) bool {
		i := slices.IndexFunc(events, match)
		if i >= 0 {
			found = events[i]
		}
		return i >= 0
	})
	return found, ok
}

// expect waits for the event of this kind and ID, and reports its absence as a fault.
func (s *featureScenario) expect(fault string, p *participant, kind, id string) control.Event {
	found, ok := s.find(p, func(e control.Event) bool { return e.Kind == kind && e.ID == id })
	if !ok {
		s.t.fault(fault, "%s: %s was never %s", p.name, id, kind)
	}
	return found
}

func (s *featureScenario) awaitCommands(p *participant) {
	for _, id := range p.begun {
		s.expect(hung, p, control.Done, id)
	}
}

// awaitProvider waits until a provider that is meant to be connected has synced.
func (s *featureScenario) awaitProvider(p *participant) {
	var state control.Event
	s.until(p, func(events []control.Event) bool {
		state = latest(events, control.Provider, "")
		return state.Synced || state.Outcome == "disconnected"
	})
	if !state.Synced {
		s.t.fault(gaveUp, "the provider of %s is %s", p.name, state.Outcome)
	}
}

// recover checks that everything works and converges once the faults have stopped.
func (s *featureScenario) recover() {
	for _, p := range s.all {
		s.awaitCommands(p)
	}
	s.recoverRoom() // first, because a participant learns that it was lost only once it is back
	s.recoverDocument()
	s.recoverStreams()
}

func (s *featureScenario) recoverRoom() {
	var ids []string
	for _, p := range s.running() {
		s.join(p)
		ids = append(ids, p.membership)
	}
	var last []*item
	for _, p := range s.running() {
		var others []string
		if !s.until(p, func(events []control.Event) bool {
			others = latest(events, control.Members, p.membership).Members
			return sameNames(append([]string{p.membership}, others...), ids)
		}) {
			s.t.fault(diverged, "%s lists %q, but the members are %q", p.name, others, ids)
		}
		last = append(last, s.addMessage(p, "", 20))
	}
	// Each is behind all earlier messages of its sender. A member that was lost even now is told so.
	for _, it := range last {
		recipients := s.expect(hung, it.sender, control.Posted, it.ID).Members
		for _, p := range s.running() {
			if !slices.Contains(recipients, p.membership) {
				continue
			}
			if _, ok := s.find(p, func(e control.Event) bool {
				return e.To == p.membership && (e.ID == it.ID && e.Kind == control.RoomMessage || isGap(e, it.membership))
			}); !ok {
				s.t.fault(diverged, "%s never got %s", p.name, it.ID)
			}
		}
	}
}

func isGap(e control.Event, sender string) bool {
	return e.Kind == control.RoomGap && (e.From == "" || e.From == sender)
}

func (s *featureScenario) recoverDocument() {
	editors := slices.DeleteFunc(s.running(), func(p *participant) bool { return !p.hasYjs() })
	var names []string
	for _, p := range editors {
		if !p.providing {
			s.provide(p, false)
		}
		names = append(names, p.name)
	}
	for _, p := range editors {
		s.awaitProvider(p)
	}
	for _, it := range s.items {
		if it.Kind != "edit" {
			continue
		}
		fault := diverged
		if !slices.ContainsFunc(editors, func(p *participant) bool { return p.has(control.Edited, it.ID) }) {
			if s.mayLoseEdit(it) {
				continue
			}
			fault = lostOnClose
		}
		for _, p := range editors {
			if got := s.expect(fault, p, control.Edited, it.ID).Count; got != it.size() {
				s.t.fault(altered, "%s has %d bytes of %s", p.name, got, it.ID)
			}
		}
	}
	for _, p := range editors {
		var state control.Event
		if !s.until(p, func(events []control.Event) bool {
			state = latest(events, control.Provider, "")
			return state.Outcome == "connected" && sameNames(state.Members, names) && (!state.Unsynced || len(names) == 1)
		}) {
			s.t.fault(diverged, "the provider of %s ends as %s, beside %q", p.name, encode(state), names)
		}
	}
}

// mayLoseEdit reports whether an edit need not reach the first participant, now that its author has closed.
func (s *featureScenario) mayLoseEdit(it *item) bool {
	p := it.sender
	// The node does not store what a leaving member gave it, or keep it for a member that is lost.
	// After a restart, a member that returns late gets no gap for what others said while they did not list it.
	if s.restarts > it.restarts || it.unattended || s.all[0].wasLost() {
		return true
	}
	if !p.providing {
		return p.saw(func(e control.Event) bool { return e.Kind == control.Done && e.Unsynced })
	}
	// A provider that is in the room has no reason to give up, unless a connection has failed.
	return p.reportedLoss() && (!p.lastConnectionWorked() || p.disturbed || s.all[0].disturbed)
}

// lastConnectionWorked reports whether the provider was connected just before it last disconnected.
func (p *participant) lastConnectionWorked() bool {
	for _, e := range slices.Backward(p.Events(control.Provider)) {
		if e.Outcome != "disconnected" {
			return e.Outcome == "connected"
		}
	}
	return false
}

func (p *participant) wasLost() bool {
	return p.disturbed && p.saw(func(e control.Event) bool { return e.Kind == control.RoomGap && e.From == "" })
}

// reportedLoss reports whether a leave or close of the participant said that it had not delivered everything.
func (p *participant) reportedLoss() bool {
	return p.saw(func(e control.Event) bool {
		failed := e.Kind == control.Done && e.Error != "" && slices.Contains(p.begun, e.ID)
		return failed || e.Kind == control.Warning && e.Code == "undelivered"
	})
}

func (s *featureScenario) recoverStreams() {
	for _, it := range s.items {
		if it.Kind == "stream" && !it.receiver.closed {
			s.expect(hung, it.sender, control.Settled, it.ID)
		}
	}
	running := s.running()
	for i, p := range running {
		// Each end may still have two scripted token failures left.
		for attempt := 1; ; attempt++ {
			it := s.addStream(p, running[(i+1)%len(running)], 300_000) // long enough to resume
			outcome := s.expect(hung, p, control.Settled, it.ID)
			if outcome.Error == "" {
				break
			}
			if attempt > 4 {
				s.t.fault(gaveUp, "%s failed: %s", it.ID, outcome.Error)
			}
		}
	}
	for _, it := range s.items {
		if it.Kind == "stream" && !it.receiver.closed && !it.sender.closed {
			s.judgeOpenStream(it)
		}
	}
}

// judgeOpenStream checks that a stream between two running participants failed only for a cause: as an offer, or
// because its source or destination threw.
func (s *featureScenario) judgeOpenStream(it *item) {
	outcome := it.sender.Await(control.Settled, it.ID)
	excused := (it.sender.disturbed || it.receiver.disturbed) && !it.receiver.has(control.Accepted, it.ID)
	scripted := strings.Contains(outcome.Error, "cannot read its source") || strings.Contains(outcome.Error, "cannot store")
	if outcome.Error != "" && !excused && !(scripted && strings.HasPrefix(it.ID, fragile)) {
		s.t.fault(gaveUp, "%s failed: %s", it.ID, outcome.Error)
	}
}
