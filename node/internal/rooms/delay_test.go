package rooms_test

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// delays broadcasts count messages of about size bytes at an interval, and returns their sorted times of transit.
func delays(from, to *member, count, size int, interval time.Duration) (sorted []time.Duration) {
	start := time.Now()
	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() {
		for range count {
			from.say(strings.Repeat("x", size))
			time.Sleep(interval)
		}
	})
	for i := range count {
		to.expect(from.name + ": xxxxxxxx")
		sorted = append(sorted, time.Since(start)-time.Duration(i)*interval)
	}
	slices.Sort(sorted)
	return sorted
}

func TestSteadyBroadcastsTakeOnlyTheLinksDelay(t *testing.T) {
	tier.Integration(t)
	onBothRoutes(t, inBubble(func(t *testing.T, directLimit int) {
		s := startBubbleSite(t, "")
		o := host.JoinOptions{DirectLimit: &directLimit}
		for room, delay := range map[string]time.Duration{"near": 30 * time.Millisecond, "far": 300 * time.Millisecond} {
			distant, _ := s.connectOver(delay)
			far := distant.enter(t, room, "far", o)
			near := s.connect(host.Options{}).enter(t, room, "near", o)
			far.expect("join near")
			time.Sleep(3 * time.Second)
			for _, ends := range [][2]*member{{far, near}, {near, far}} {
				all := delays(ends[0], ends[1], 300, 40, 20*time.Millisecond)
				t.Logf("from %s over %v: median %v, nine tenths %v", ends[0].name, delay, all[150], all[270])
				if all[150] > delay+30*time.Millisecond {
					t.Error("the median exceeds the link's delay by over 30 ms")
				}
			}
		}
	}))
}

func TestBusyRoomGoesOnSoonAfterItsNodeFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtualCluster(t, 2)
		a, b := c.pairAwayFromTheOwner()
		var failure sync.WaitGroup
		defer failure.Wait()
		failure.Go(func() {
			time.Sleep(3 * time.Second)
			c.nodes[1].link.cut.Store(true)
			c.removeNode(c.nodes[1])
		})
		if longest := slices.Max(delays(a, b, 40, 3000, 330*time.Millisecond)); longest > 6*time.Second {
			t.Errorf("a message took %v", longest)
		}
	})
}
