package slowlinktest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// drawFastStory draws ordinary traffic on a good link: equal messages with pauses. The client's process stalls while
// some of them are in flight.
func drawFastStory(seed uint64) story {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 1))}
	delay := g.duration(10*time.Millisecond, 300*time.Millisecond)
	link := testbed.Shape{Rate: g.spread(2_500_000, 125_000_000), Delay: delay, Buffer: 4_000_000}
	g.clients = []profile{{up: link, down: link, policy: g.oneIn(5), copies: g.oneIn(6)}, {}}
	g.rooms = 1
	g.fast = true
	f := flow{
		kind:   []flowKind{broadcasts, broadcasts, laneSends, queueJobs, logEntries}[g.IntN(5)],
		from:   g.IntN(2),
		sizes:  slices.Repeat([]int{g.spread(10_000, 500_000)}, 5),
		pause:  g.duration(5*time.Second, 65*time.Second),
		noLive: true,
	}
	f.to = 1 - f.from
	g.flows = []flow{f}
	g.stalled = map[int]time.Duration{1 + g.IntN(3): g.duration(0, maxStall)}
	return g.story
}

// checkSpeed judges a message that has arrived on a fast link. Only the first one may wait for a round trip, and only
// if it exceeds a first flight.
func (r *run) checkSpeed(message []byte) {
	_, index := parseMessage(message)
	link := r.story.clients[0].down
	waited := time.Since(*r.sentAt.Load()) - link.Delay - link.Duration(len(message)*21/20) - r.story.stalled[index]
	allowed := 0.25
	if index == 0 && len(message) > 40<<10 {
		allowed = 3
	}
	trips := float64(waited) / float64(2*link.Delay)
	if trips > allowed {
		r.judge.report(ruleSpeed, "message %d took %.2f round trips longer than its link needs", index, trips)
	}
}

func TestFastSeeds(t *testing.T) {
	tier.Integration(t)
	first := uint64(tier.FirstSeed())
	for seed := first; seed < first+seedCount(); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			s := drawFastStory(seed)
			if o := play(t, s, 0); len(o.broken) > 0 {
				t.Errorf("%v\n%v", o.broken, s)
			}
		})
	}
}
