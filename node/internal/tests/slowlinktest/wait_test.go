package slowlinktest

import (
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

// The model lets a few probes be late. In this story none may be.
func TestAQuietRoomPassesOneThatFilledTheWindowAlone(t *testing.T) {
	slow := testbed.Shape{Rate: slowestRate, Delay: 75 * time.Millisecond, Buffer: 1_000_000}
	fast := testbed.Shape{Rate: fastLink.Rate, Delay: slow.Delay, Buffer: slow.Buffer}
	s := story{
		clients: []profile{{up: fast, down: slow}, {}, {}},
		rooms:   1,
		flows:   []flow{{kind: broadcasts, from: 1, sizes: slices.Repeat([]int{1500}, 60), pause: time.Millisecond}},
		probes:  []time.Duration{3000 * time.Millisecond, 3010 * time.Millisecond, 3020 * time.Millisecond},
	}
	o := play(t, s, 0)
	if o.probes == 0 || o.lateProbes > 0 || len(o.broken) > 0 {
		t.Errorf("%d of %d probes were late; broken rules: %v", o.lateProbes, o.probes, o.broken)
	}
}
