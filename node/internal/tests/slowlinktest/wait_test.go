package slowlinktest

import (
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// slowDownlink is a client that receives at the slowest rate.
var slowDownlink = profile{
	up:   testbed.Shape{Rate: fastLink.Rate, Delay: 75 * time.Millisecond, Buffer: 1_000_000},
	down: testbed.Shape{Rate: slowestRate, Delay: 75 * time.Millisecond, Buffer: 1_000_000},
}

// checkWaits plays a story whose probes may wait this many times allowedWait. The model tolerates more.
func checkWaits(t *testing.T, lateness float64, s story) {
	o := play(t, s, 0)
	if o.probes == 0 || o.lateness > lateness || len(o.broken) > 0 {
		t.Errorf("one of %d probes waited %.1f times the limit; broken rules: %v", o.probes, o.lateness, o.broken)
	}
}

// every returns count times, the first at start.
func every(start, step time.Duration, count int) []time.Duration {
	times := make([]time.Duration, count)
	for i := range times {
		times[i] = start + time.Duration(i)*step
	}
	return times
}

// The quiet room's packets are unreported when the socket breaks, so a session repeats them.
func TestAQuietRoomsRepeatsPassALargeMessage(t *testing.T) {
	tier.Integration(t)
	checkWaits(t, 1, story{
		clients:   []profile{slowDownlink, {}},
		rooms:     1,
		flows:     []flow{{kind: broadcasts, from: 1, sizes: []int{300_000}}},
		probes:    append(every(5*time.Second, 10*time.Millisecond, 12), 10*time.Second),
		reconnect: &reconnect{at: 5200 * time.Millisecond},
	})
}

// A client with a policy has no feed on its socket.
func TestAQuietRoomInASessionPassesALargeMessage(t *testing.T) {
	tier.Integration(t)
	client := slowDownlink
	client.policy = true
	checkWaits(t, 1.5, story{
		clients: []profile{client, {}},
		rooms:   3,
		flows: []flow{
			{kind: broadcasts, from: 1, sizes: []int{300_000}},
			{kind: broadcasts, from: 1, room: 1, at: 5 * time.Second, sizes: []int{1800}},
			{kind: broadcasts, from: 1, room: 2, at: 5 * time.Second, sizes: []int{1700}},
		},
		probes: every(5001*time.Millisecond, time.Millisecond, 10),
	})
}

// A busy room with few bytes in flight continues in the default lane after a reconnect, and must leave it again.
func TestAnswersPassABacklogThatBeganDuringAReconnect(t *testing.T) {
	tier.Integration(t)
	client := slowDownlink
	client.up.Delay = maxRoundTrip / 2
	client.down.Delay = maxRoundTrip / 2
	checkWaits(t, 1.5, story{
		clients: []profile{client, {}},
		rooms:   1,
		flows: []flow{
			{kind: broadcasts, from: 1, at: 2 * time.Second, sizes: slices.Repeat([]int{1000}, 200)},
			{kind: queueJobs, from: 1, sizes: slices.Repeat([]int{50_000}, 3)},
			{kind: laneSends, from: 1, sizes: slices.Repeat([]int{50_000}, 3)},
		},
		probes:    every(15*time.Second, 10*time.Second, 4),
		reconnect: &reconnect{at: time.Second},
	})
}

func TestAQuietRoomPassesOneThatFilledTheWindowAlone(t *testing.T) {
	tier.Integration(t)
	checkWaits(t, 1, story{
		clients: []profile{slowDownlink, {}, {}},
		rooms:   1,
		flows:   []flow{{kind: broadcasts, from: 1, sizes: slices.Repeat([]int{1500}, 60), pause: time.Millisecond}},
		probes:  []time.Duration{3000 * time.Millisecond, 3010 * time.Millisecond, 3020 * time.Millisecond},
	})
}
