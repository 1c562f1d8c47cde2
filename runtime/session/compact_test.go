package session

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

func TestOldSessionsOfAbsentPeersAreLimited(t *testing.T) {
	for _, absent := range []bool{false, true} {
		p := newPair(t)
		s := p.sides[0]
		s.numbers.Compact()
		s.numbers.Small()
		post := func(msg uint64, lane string) {
			s.Advance(p.now)
			x := address.MustParse("hyperty://d/x")
			m := Message{Msg: msg, From: x, To: x, Size: 1, Deadline: p.now + 30_000}
			if why := s.Post(p.urls[1], Key{Set: Relay, Lane: lane}, relayStub, m); why != "" {
				t.Fatal(why)
			}
			p.run(0)
			p.until(p.now + 1000)
			if got := p.settled[0][msg]; got.Outcome != Delivered {
				t.Fatalf("absent %t: message %d: %+v", absent, msg, got)
			}
		}
		want := s.numbers.Dormant + 3
		for i := range want {
			post(uint64(i+1), fmt.Sprint(i))
		}
		if absent {
			p.vacated()
			want = s.numbers.Dormant
		}
		p.now += sweepEvery
		s.Advance(p.now)
		p.run(0)
		if got := s.sessions.byID.Len(); got != want {
			t.Errorf("absent %t: %d sessions, want %d", absent, got, want)
		}
		post(1000, "0") // the oldest
	}
}

// A record has all sessions with a peer, so its old lanes must go even if the table has room for them.
func TestOldLanesAreLimitedInACompactTable(t *testing.T) {
	p := newPair(t)
	s := p.sides[0]
	s.numbers.Compact()
	for i := range 3 * s.numbers.DormantLanes {
		p.postOn(fmt.Sprint(i), 0, uint64(i+1), 1)
		p.until(p.now + 100)
	}
	p.until(p.now + 10_000)
	p.now += sweepEvery
	s.Advance(p.now)
	p.run(0)
	if got := s.sessions.byID.Len(); got != s.numbers.DormantLanes {
		t.Errorf("%d sessions, want %d", got, s.numbers.DormantLanes)
	}
}

func TestUnusedSessionSurvivesManyRestarts(t *testing.T) {
	p := newPair(t)
	p.both(1, 10)
	p.until(p.now + 2*recentWindow)
	s := p.sides[0]
	for range 3 * frame.MaxContinues {
		p.now += 1000
		s.Advance(p.now)
		s.Restored(s.wall+p.now, func(stub uint64) uint64 { return stub })
		s.RelayOpened(relayStub)
		s.HandleNamed(relayStub, 5, p.urls[1])
		p.run(0)
	}
	p.both(11, 10)
	p.until(p.now + 5000)
	p.delivered(11)
	for _, event := range append(p.events[0], p.events[1]...) {
		switch event.(type) {
		case *StreamReset, *Gap:
			t.Errorf("unexpected %#v", event)
		}
	}
}
