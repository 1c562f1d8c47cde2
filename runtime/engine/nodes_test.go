package engine

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A node that went away is mostly one that is started again: whoever was there is back two seconds after it, and only those
// of a node that stays away for long leave it alone for longer.
func TestANodeIsTriedOftenAtFirst(t *testing.T) {
	const seeds = 50
	longestSoon, longestLate := Instant(0), Instant(0)
	for seed := range tier.EachSeed(seeds) {
		e, effects, _ := New(Config{Runtime: self, Seed: seed + 1})
		now := Instant(0)
		var wake Instant
		look := func(effects []Effect) (connects bool) {
			for _, x := range effects {
				switch x := x.(type) {
				case *Wake:
					wake = Instant(x.At)
				case *ConnectStub:
					connects = true
				}
			}
			return connects
		}
		look(effects)
		step := func(events ...Event) bool { return look(e.Step(now, events...)) }
		now = 1000
		step(&StubChanged{Stub: 1, Status: StatusLive})
		now += 60_000
		lost := now
		step(&StubChanged{Stub: 1, Status: StatusDisconnected})
		for now < lost+5*60_000 {
			before := now
			for now = wake; !step(&TimePassed{}); now = wake {
				if wake == 0 {
					t.Fatalf("seed %d: at %d ms nothing is waited for, and the node is away", seed, now)
				}
			}
			if pause := now - before; now < lost+30_000 {
				longestSoon = max(longestSoon, pause)
			} else if before > lost+30_000 {
				longestLate = max(longestLate, pause)
			}
			step(&StubChanged{Stub: 1, Status: StatusDisconnected})
		}
	}
	if tier.Narrowed(seeds) {
		return
	}
	if longestSoon > 2001 || longestSoon < 1000 {
		t.Errorf("in the first half minute the longest pause was %d ms, not about 2000", longestSoon)
	}
	if longestLate > 20_001 || longestLate < 10_000 {
		t.Errorf("later the longest pause was %d ms, not about 20 000", longestLate)
	}
}

// A room waits 4 s for a member, which also needs some round trips to log in.
func TestReconnectFollowsAShortOutageInTime(t *testing.T) {
	const lost, outage, latest = 60_000, 3000, 3600
	for seed := range tier.EachSeed(300) {
		e, _, _ := New(Config{Runtime: self, Seed: seed + 1})
		e.Step(1000, &StubChanged{Stub: 1, Status: StatusLive})
		roundTrip := Instant(seed % 100)
		var attempt Instant
		for failed := Instant(lost); attempt < lost+outage; failed = attempt + roundTrip {
			effects := e.Step(failed, &StubChanged{Stub: 1, Status: StatusDisconnected})
			for len(find[*ConnectStub](effects)) == 0 {
				attempt = Instant(find[*Wake](effects)[0].At)
				effects = e.Step(attempt, &TimePassed{})
			}
		}
		if attempt > lost+latest {
			t.Fatalf("seed %d: the first attempt after the outage came %d ms after the loss", seed, attempt-lost)
		}
	}
}
