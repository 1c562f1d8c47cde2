//go:build linux

package main

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

func TestLongestWaitCountsBothEdges(t *testing.T) {
	for want, deliveries := range map[time.Duration][]uint64{
		10 * time.Second: {9_000, 21_000},
		7 * time.Second:  {1_000, 17_000, 19_000},
		6 * time.Second:  {11_000, 17_000},
		8 * time.Second:  {12_000, 40_000},
	} {
		records := []history.Record{{Kind: history.Delivered, End: "other", At: 15_000}}
		for _, at := range deliveries {
			records = append(records, history.Record{Kind: history.Delivered, End: "b", At: at})
		}
		if got := longestWait(records, "b", span{10 * time.Second, 20 * time.Second}); got != want {
			t.Errorf("%v: %v, want %v", deliveries, got, want)
		}
	}
}

func TestOnlyALongSleepExcusesAFailure(t *testing.T) {
	for _, c := range []struct {
		asleep         time.Duration
		posted, failed uint64
		excused        bool
	}{
		{45 * time.Second, 99_990, 130_000, true},
		{45 * time.Second, 120_000, 150_000, true},
		{45 * time.Second, 145_001, 175_000, false},
		{45 * time.Second, 60_000, 90_000, false},
		{6 * time.Second, 101_000, 131_000, false},
	} {
		const begun = 100 * time.Second
		r := roaming{stage: &stage{seen: map[string]any{}}}
		r.recoveries = []recovery{{networkEvent: networkEvent{asleep: c.asleep}, begun: begun, awake: begun + c.asleep}}
		err := r.judgeFailures([]history.Record{
			{Kind: history.Posted, Message: "m", At: c.posted},
			{Kind: history.Settled, Message: "m", At: c.failed, Outcome: history.OutcomeRejected},
		})
		if (err == nil) != c.excused {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestShortRunsNameExistingCells(t *testing.T) {
	for _, m := range matrices {
		if got := len(m.jobs(settings{short: true})); got != len(m.short) {
			t.Errorf("%s: %d of the short cells %v exist", m.name, got, m.short)
		}
	}
}
