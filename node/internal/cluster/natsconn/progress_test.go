package natsconn

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// follow checks a replica once a second. The leader stores one record a second, and the replica has the records that
// are older than lag says. It returns whether the replica was current after each check.
func follow(p *progress, seconds int, lag func(second int) int, answered func(second int) bool) (current []bool) {
	for second := range seconds {
		now, leader := time.Unix(int64(second), 0), uint64(1000+second)
		own := replica{last: leader - uint64(lag(second)), following: true}
		if p.observe(own, now); answered(second) {
			p.setTarget(leader, true, now)
			p.observe(own, now)
		}
		current = append(current, p.current)
	}
	return current
}

func always(int) bool { return true }

func TestReplicaStaysCurrentUnderLoadAndElections(t *testing.T) {
	for seed := range tier.EachSeed(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		lag := func(int) int { return 1 + random.IntN(8) }
		answered := func(int) bool { return random.IntN(3) > 0 }
		for second, current := range follow(&progress{current: true}, 100, lag, answered) {
			if !current {
				t.Fatalf("seed %d: not current after %d s", seed, second)
			}
		}
	}
}

func TestReplicaIsCurrentOnlyNearTheEndOfItsCopy(t *testing.T) {
	for speed := 1; speed < 200; speed++ {
		lag := func(second int) int { return max(1, 900-speed*second) }
		current := follow(&progress{}, 1000, lag, always)
		for second := range current {
			if current[second] && lag(second) > int(joinLag/time.Second) {
				t.Fatalf("speed %d: current while %d s behind", speed, lag(second))
			}
		}
		if !current[len(current)-1] {
			t.Fatalf("speed %d: never current", speed)
		}
	}
}

func TestStuckReplicaStopsBeingCurrent(t *testing.T) {
	current := follow(&progress{}, 20, func(second int) int { return second }, always)
	if !current[0] || current[19] {
		t.Errorf("current after each second: %v", current)
	}
}

func TestSequenceAloneIsNotEnough(t *testing.T) {
	for name, c := range map[string]struct{ placed, following bool }{"no vote": {false, true}, "no log": {true, false}} {
		p, now := progress{}, time.Now()
		p.setTarget(0, c.placed, now)
		if p.observe(replica{following: c.following}, now); p.current {
			t.Errorf("%s: current", name)
		}
	}
}
