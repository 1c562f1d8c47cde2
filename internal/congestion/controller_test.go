package congestion

import "testing"

const (
	roundTrip = 40     // ms, of the link in these tests
	start     = 10_000 // ms
)

// timed returns the controller of a link that has shown its round trip, and was last heard at start.
func timed(limit int) *Controller {
	return &Controller{Measured: limit, Base: roundTrip, RoundAt: start, HeardAt: start}
}

// confirm sends bytes at the last confirmation, and confirms them took ms later. The link brings other data meanwhile.
func confirm(c *Controller, bytes int, took uint64) {
	sent := c.HeardAt
	for now := sent; now < sent+took; now += 10 {
		c.Heard(&Default, now)
	}
	c.Confirmed(&Default, sent+took, Sample{At: sent, Since: sent, Bytes: bytes}, 0)
}

func TestTheLimitBeginsAtFirstAndStaysWithinItsBounds(t *testing.T) {
	var c Controller
	if got := c.Limit(&Default); got != Default.First {
		t.Errorf("a new link has the limit %d", got)
	}
	for set, want := range map[int]int{-1: Default.Least, 0: Default.Least, 5000: 5000, MaxLimit + 1: MaxLimit} {
		c.SetLimit(&Default, set)
		if got := c.Limit(&Default); got != want {
			t.Errorf("SetLimit(%d) gives %d, want %d", set, got, want)
		}
	}
}

func TestBaseIsTheShortestRoundTrip(t *testing.T) {
	var c Controller
	for _, step := range []struct{ took, want uint64 }{{9000, LongestRoundTrip}, {80, 80}, {200, 80}, {0, 1}} {
		c.Timed(step.took)
		if c.Base != step.want {
			t.Errorf("after %d ms, Base is %d, want %d", step.took, c.Base, step.want)
		}
	}
}

func TestSlowAndLongLinksMayHaveALongerQueue(t *testing.T) {
	for _, test := range []struct {
		link Controller
		want uint64
	}{
		{Controller{Measured: 1 << 20, Base: 40}, Default.Queue},
		{Controller{Measured: 1 << 20, Base: 600, Foreign: 300}, 300},
		{Controller{Measured: Default.First / 2, Base: 40}, Default.SlowQueue / 2},
		{Controller{Measured: Default.Least, Base: 40}, Default.SlowQueue},
	} {
		if got := test.link.Queue(&Default); got != test.want {
			t.Errorf("%+v allows %d ms, want %d", test.link, got, test.want)
		}
	}
}

func TestOneSampleAdjustsTheLimit(t *testing.T) {
	// With a limit of 100,000 bytes, the queue is 100 ms and the target 140 ms.
	for name, test := range map[string]struct {
		limit, bytes int
		took         uint64
		want         int
	}{
		"timely: what the rate moves in the target": {100_000, 100_000, 60, 700_000},
		"timely: at most 16 times the bytes":        {100_000, 50_000, 40, 800_000},
		"timely: at most twice on a slow link":      {10_000, 10_000, 40, 20_000},
		"timely: at most MaxLimit":                  {8 << 20, 8 << 20, 40, MaxLimit},
		"timely, but the limit was not needed":      {100_000, 20_000, 40, 100_000},
		"late: the target less half the queue":      {100_000, 100_000, 300, 30_000},
		"late, but too few bytes to be the cause":   {100_000, 5000, 900, 100_000},
		"late: the slowest link stays busy":         {8000, 4000, 1400, SlowestRate * 900},
	} {
		c := timed(test.limit)
		confirm(c, test.bytes, test.took)
		if got := c.Limit(&Default); got != test.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, test.want)
		}
	}
}

func TestOneSilenceIsTakenForAStall(t *testing.T) {
	const limit = 100_000
	for name, test := range map[string]struct {
		bytes int
		took  uint64
		want  int
	}{
		"a whole limit":  {limit, 1000, 2 * limit},
		"half the limit": {limit / 2, 1000, limit},
		"a long silence": {limit, LongestRoundTrip + 1, limit},
	} {
		c := timed(limit)
		c.Confirmed(&Default, start+test.took, Sample{At: start, Since: start, Bytes: test.bytes}, 0)
		if got := c.Limit(&Default); got != test.want {
			t.Errorf("%s: the limit is %d, want %d", name, got, test.want)
		}
	}
}

func TestAQueueThatOutlastsALowerLimitIsForeign(t *testing.T) {
	const took = 130 // within the target, but with a standing queue
	c := timed(1_000_000)
	confirm(c, 500_000, took)
	for round := 2; round <= 3; round++ {
		before := c.Limit(&Default)
		confirm(c, before, took)
		if got := c.Limit(&Default); got != before*3/4 || c.Foreign != 0 {
			t.Fatalf("round %d: the limit went from %d to %d, and Foreign is %d", round, before, got, c.Foreign)
		}
	}
	confirm(c, c.Limit(&Default), took)
	if c.RoundTrip() != took {
		t.Errorf("after four rounds, the round trip is %d, want %d", c.RoundTrip(), took)
	}
	confirm(c, c.Limit(&Default), took)
	if c.LateRounds != 0 {
		t.Error("the foreign delay still counts as a standing queue")
	}
}

func TestAForeignDelayFadesUnlessItIsRenewed(t *testing.T) {
	for name, test := range map[string]struct {
		foreign, pause, took, want uint64
	}{
		"half the memory passes":    {400, Default.Memory/2 - 240, 240, 200},
		"all the memory passes":     {400, Default.Memory, 100, 0},
		"one short wait":            {400, 0, roundTrip, 200},
		"a later sample":            {400, 0, 1000, 672},
		"a much later sample":       {400, 0, 5000, maxRenewed},
		"a late sample without one": {0, 0, 1000, 0},
	} {
		c := timed(100_000)
		c.Foreign = test.foreign
		c.HeardAt += test.pause
		confirm(c, 80, test.took)
		if c.Foreign != test.want {
			t.Errorf("%s: Foreign is %d, want %d", name, c.Foreign, test.want)
		}
	}
}

func TestTCPGetsTimeToRampUpAndToRepair(t *testing.T) {
	const base = 200
	for name, test := range map[string]struct {
		limit, bytes int
		first, later uint64
	}{
		"few bytes":     {Default.First, Default.First/4 - 1, 0, 0},
		"a slow link":   {Default.First - 1, Default.First, 0, 0},
		"a new link":    {Default.First, Default.First, 2 * base, 0},
		"a faster link": {2 * Default.First, Default.First, 2 * base, maxRepair},
	} {
		c := Controller{Measured: test.limit, Base: base}
		for _, burst := range []uint64{start, 2 * start} {
			for trip := range uint64(12) {
				want := test.first
				if trip > 8 {
					want = test.later
				}
				at := burst + trip*base
				got := c.TCPDelay(&Default, at+base, Sample{At: at, Bytes: test.bytes})
				if got != want {
					t.Errorf("%s: round trip %d of the burst at %d may take %d ms more, want %d",
						name, trip, burst, got, want)
				}
			}
		}
	}
}

func TestTheTransportsDelayIsNotLate(t *testing.T) {
	c := timed(100_000)
	c.HeardAt = start + 290
	c.Confirmed(&Default, start+300, Sample{At: start, Since: start, Bytes: 100_000}, 200)
	if c.Limit(&Default) < 100_000 || c.LateRounds != 0 {
		t.Errorf("the sample counted as late: %+v", c)
	}
}
