package endurance_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/steps"
)

const (
	maxWorkRatio   = 1.3
	measuredRounds = 12
	workAttempts   = 5
)

// work is what one round of a feature costs the nodes and the clients together. Steps show searches, and allocated
// bytes show copies. Neither is counted inside the WebAssembly core, which has the same source as the native one.
type work struct{ steps, bytes int64 }

func workSoFar() work {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return work{steps.Taken(), int64(stats.TotalAlloc)}
}

func (c work) String() string { return fmt.Sprintf("%6d steps and %4d kB", c.steps, c.bytes/1000) }

func (c work) exceeds(young work) bool {
	return max(float64(c.steps)/float64(young.steps), float64(c.bytes)/float64(young.bytes)) > maxWorkRatio
}

// measure returns the median work of a round, which leaves out the periodic tasks that fall into some rounds.
func (w *world) measure(f feature) work {
	var taken, bytes []int64
	for range measuredRounds {
		before := workSoFar()
		w.round(f)
		after := workSoFar()
		taken = append(taken, after.steps-before.steps)
		bytes = append(bytes, after.bytes-before.bytes)
	}
	slices.Sort(taken)
	slices.Sort(bytes)
	return work{taken[measuredRounds/2], bytes[measuredRounds/2]}
}

// checkWork fails if a round costs more than it did. Other work can only raise a count, so a high one is taken again.
func (w *world) checkWork(t *testing.T, f feature, young work) {
	if young.steps == 0 {
		t.Fatal("this build counts no steps; choose a site with -run TestGo/NAME")
	}
	old := w.measure(f)
	for attempt := 1; attempt < workAttempts && old.exceeds(young); attempt++ {
		time.Sleep(time.Second)
		old = w.measure(f)
	}
	t.Logf("%-18s %v, then %v", f.name, young, old)
	if old.exceeds(young) {
		t.Errorf("a round of %s costs over %v times as much as at first", f.name, maxWorkRatio)
	}
}
