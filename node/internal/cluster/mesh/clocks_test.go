package mesh

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const outOfService = (skewGrace + 1) * timeout

// A testClock is ahead of the bubble's time by so many nanoseconds.
type testClock struct{ atomic.Int64 }

func (c *testClock) set(ahead time.Duration) { c.Store(int64(ahead)) }

func (c *testClock) use(n *testNode) {
	n.config.Size = 3
	n.config.Clock = func() (time.Time, time.Duration) {
		ahead := time.Duration(c.Load())
		return time.Now().Add(ahead), ahead
	}
}

func clockAhead(ahead time.Duration) *testClock {
	c := &testClock{}
	c.set(ahead)
	return c
}

func (n *testNode) expectTrusted(t *testing.T) {
	t.Helper()
	if n.Ready() != nil || !n.View().Eligible || !n.ClockTrusted() || n.ClockSkew() != 0 {
		t.Errorf("ready: %v, trusted: %t, skew: %v, %+v", n.Ready(), n.ClockTrusted(), n.ClockSkew(), n.View())
	}
}

func TestANodeWithAWrongClockNeverOwnsOrExpiresAndStandsAside(t *testing.T) {
	for _, skew := range []time.Duration{2 * time.Hour, -2 * time.Hour, MaxSkew + time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var w network
			clock := clockAhead(skew)
			wrong := w.start(t, timeout, clock.use) // first, as after a power cut
			var others []*testNode
			for start := time.Now(); time.Since(start) < outOfService+timeout; time.Sleep(wrong.tick / 2) {
				if wrong.View().Eligible || wrong.ClockTrusted() {
					t.Fatalf("%v: after %v, it trusts its clock: %+v", skew, time.Since(start), wrong.View())
				}
				if len(others) < 2 {
					others = append(others, w.start(t, timeout, clockAhead(0).use))
				}
			}
			err := wrong.Ready()
			if !errors.Is(err, ErrAside) || !strings.Contains(err.Error(), "clock") || wrong.sheds.Load() != 1 {
				t.Errorf("%v: got %v, and %d sheds", skew, err, wrong.sheds.Load())
			}
			if wrong.ClockSkew() != skew || wrong.ClockError() != skew {
				t.Errorf("%v: measured %v and %v", skew, wrong.ClockSkew(), wrong.ClockError())
			}
			others[0].expectTrusted(t)
			others[1].expectTrusted(t)
			others[1].Close()
			time.Sleep(timeout)
			if wrong.Ready() == nil || others[0].Ready() != nil {
				t.Errorf("%v: without the third node, got %v and %v", skew, wrong.Ready(), others[0].Ready())
			}
			clock.set(0)
			time.Sleep(timeout / 2)
			wrong.expectTrusted(t)
		})
	}
}

func TestAStepEndsTheTrustAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w network
		clocks := []*testClock{{}, {}, {}}
		a := w.start(t, timeout, clocks[0].use)
		w.start(t, timeout, clocks[1].use)
		w.start(t, timeout, clocks[2].use)
		time.Sleep(timeout)
		a.expectTrusted(t)
		clocks[0].set(time.Hour)
		if a.ClockTrusted() {
			t.Error("it trusts its clock after a step")
		}
		time.Sleep(timeout / 2)
		if !a.View().Unfit {
			t.Error("it may keep the queues")
		}
		for _, clock := range clocks[1:] { // NTP reaches the others later
			clock.set(time.Hour)
			time.Sleep(timeout / 2)
		}
		time.Sleep(outOfService)
		for _, n := range w.nodes {
			n.expectTrusted(t)
			n.expect(t, "nodes=3 ready=true sheds=0")
		}
	})
}

func TestDelaysAndPausesAreNotSkew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w network
		for range 3 {
			w.start(t, time.Hour, func(n *testNode) { n.inbox = make(chan func(), 1<<16) })
		}
		random := rand.New(rand.NewPCG(1, 1))
		for range 20 {
			delay := time.Duration(random.Int64N(int64(6 * MaxSkew)))
			w.nodes[random.IntN(3)].inbox <- func() { time.Sleep(delay) }
			for end := time.Now().Add(delay + time.Second); time.Now().Before(end); time.Sleep(maxTick) {
				for _, n := range w.nodes {
					if n.ClockSkew() != 0 || n.View().Unfit {
						t.Fatalf("a delay of %v counts as a skew of %v", delay, n.ClockSkew())
					}
				}
			}
		}
	})
}

func TestJudgeClock(t *testing.T) {
	const h = time.Hour
	for name, c := range map[string]struct {
		offsets []time.Duration
		want    clockVerdict
	}{
		"alone":                    {nil, clockVerdict{agreed: true}},
		"within the limit":         {[]time.Duration{MaxSkew, MaxSkew}, clockVerdict{skew: MaxSkew, agreed: true}},
		"one of two":               {[]time.Duration{-h}, clockVerdict{skew: -h}},
		"a peer is wrong":          {[]time.Duration{0, h}, clockVerdict{agreed: true}},
		"between two others":       {[]time.Duration{-h, h}, clockVerdict{}},
		"beyond two that disagree": {[]time.Duration{h, 2 * h}, clockVerdict{skew: h, wrong: true}},
		"two against two":          {[]time.Duration{0, h, h}, clockVerdict{skew: h}},
		"two against three":        {[]time.Duration{0, h, h, h}, clockVerdict{skew: h, wrong: true}},
	} {
		if got := judgeClock(c.offsets, false, false); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
