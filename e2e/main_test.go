//go:build linux

package main

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

// A case that no run selects breaks unseen.
func TestShortRunHasEveryCase(t *testing.T) {
	all, err := choose(settings{})
	if err != nil {
		t.Fatal(err)
	}
	short, err := choose(settings{short: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, j := range slices.CompactFunc(all, func(a, b job) bool { return a.name == b.name }) {
		if !slices.ContainsFunc(short, func(s job) bool { return s.name == j.name }) {
			t.Errorf("CI does not run the case %s: give it a short pair", j.name)
		}
	}
}

// A child finds its job by the names of the case and the pair.
func TestEveryChosenJobRunsOnce(t *testing.T) {
	for _, s := range []settings{{}, {short: true}, {names: "links"}} {
		jobs, err := choose(s)
		testbed.Check(t, err)
		runs := map[[2]string]int{}
		run := func(j job) line { return line{Case: j.name, Pair: j.pair} }
		for l := range runBatches(schedule(jobs, s.short), run) {
			runs[[2]string{l.Case, l.Pair}]++
		}
		for _, j := range jobs {
			inChild, err := choose(settings{short: s.short, names: j.name, pairs: j.pair})
			testbed.Check(t, err)
			if n := runs[[2]string{j.name, j.pair}]; n != 1 || len(inChild) != 1 {
				t.Errorf("%s %s ran %d times, and its child has %d jobs", j.name, j.pair, n, len(inChild))
			}
		}
	}
}
