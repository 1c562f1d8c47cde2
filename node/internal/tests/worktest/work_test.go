// Package worktest checks that an operation of the broker costs no more when the broker holds ten times as much.
package worktest

import (
	"bytes"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/overlay"
	"github.com/hyroute/hyroute/internal/testbed/steps"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const (
	usualSize = 1000
	repeats   = 20
	// maxRatio leaves room for the 1,024 buckets of groups, of which the usual size fills over half.
	maxRatio = 2.0
	// maxVisitingRatio is for an operation that has to look at each thing. The slices that it grows copy more.
	maxVisitingRatio = 20
)

// work is what an operation costs. Steps show searches, and allocated bytes show copies.
type work struct{ steps, bytes int64 }

func workSoFar() work {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return work{steps.Taken(), int64(stats.TotalAlloc)}
}

// measure returns the work of each operation. Bytes are a median, because a table now and then doubles.
func measure(t *testing.T, fill func(*site, int), size int) map[string]work {
	all := map[string]work{}
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		fill(s, size)
		for _, op := range operations {
			var taken int64
			var bytes []int64
			op.run(s) // what the filling has left to do is not the operation's
			for range repeats {
				before := workSoFar()
				op.run(s)
				after := workSoFar()
				taken += after.steps - before.steps
				bytes = append(bytes, after.bytes-before.bytes)
			}
			all[op.name] = work{taken / repeats, slices.Sorted(slices.Values(bytes))[repeats/2]}
		}
	})
	return all
}

func TestWorkDoesNotGrowWithTheBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { operations[0].run(newSite(t)) })
	if steps.Taken() == 0 {
		runWithCountedSteps(t)
		return
	}
	for _, d := range dimensions {
		t.Run(d.name, func(t *testing.T) {
			usual, large := measure(t, d.fill, usualSize), measure(t, d.fill, 10*usualSize)
			for _, op := range operations {
				ratio := maxRatio
				if slices.Contains(op.visits, d.name) {
					ratio = maxVisitingRatio
				}
				a, b := usual[op.name], large[op.name]
				t.Logf("%-22s %+v, then %+v", op.name, a, b)
				if float64(b.steps) > ratio*float64(a.steps) || float64(b.bytes) > ratio*float64(a.bytes) {
					t.Errorf("%s costs over %v times as much: %+v, then %+v", op.name, ratio, a, b)
				}
			}
		})
	}
}

// runWithCountedSteps runs the test again, with a broker that counts its steps.
func runWithCountedSteps(t *testing.T) {
	tier.Integration(t)
	sources, err := overlay.Read("../../../..", "node/broker", "internal/positions")
	testbed.Check(t, err)
	testbed.Check(t, sources.CountSteps())
	flag, err := sources.Flag(t.TempDir())
	testbed.Check(t, err)
	again := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-vet=off", "-v", flag, ".")
	again.Env = append(again.Environ(), "TIER=unit") // so that a copy which counts nothing does not start another
	output, err := again.CombinedOutput()
	t.Logf("%s", output)
	testbed.Check(t, err)
	if !bytes.Contains(output, []byte("--- PASS: "+t.Name())) {
		t.Error("the copy has not run the test")
	}
}
