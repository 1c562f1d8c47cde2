package endurance_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/steps"
)

const (
	maxWorkRatio   = 1.3
	measuredRounds = 9
	workAttempts   = 4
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

// periodicWork is about what heartbeats and other timers add to a round in real time, when a busy machine slows it.
var periodicWork = work{steps: 1000, bytes: 50_000}

// isNear reports whether a round costs about what it did.
func (w *world) isNear(old, young work) bool {
	if !w.virtual() {
		old.steps -= periodicWork.steps
		old.bytes -= periodicWork.bytes
	}
	return max(float64(old.steps)/float64(young.steps), float64(old.bytes)/float64(young.bytes)) <= maxWorkRatio
}

// median leaves out the periodic tasks that fall into some rounds.
func median(values []int64) int64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// awaitDelayedWork keeps what a round leaves to timers, such as its events' webhooks, out of the next round's count.
// Real time is too dear for that, so periodicWork allows for it there.
func (w *world) awaitDelayedWork() {
	if w.virtual() {
		time.Sleep(shortWait)
	}
}

// measure returns the work of a round of each feature.
func (w *world) measure() []work {
	taken := make([][]int64, len(w.features))
	bytes := make([][]int64, len(w.features))
	// In a fixed order, a periodic task or the clean-up after one feature could fall into every round of another.
	order := rand.New(rand.NewPCG(uint64(w.names.Load()), 0))
	for range measuredRounds {
		for _, i := range order.Perm(len(w.features)) {
			w.awaitDelayedWork()
			before := workSoFar()
			w.round(w.features[i])
			after := workSoFar()
			taken[i] = append(taken[i], after.steps-before.steps)
			bytes[i] = append(bytes[i], after.bytes-before.bytes)
		}
	}
	var all []work
	for i := range w.features {
		all = append(all, work{median(taken[i]), median(bytes[i])})
	}
	return all
}

// checkWork fails if a round costs more than it did. Other work can only raise a count, so a high one is taken again.
// Each attempt is a median, as young is: a minimum would hide a cost that grows in most rounds but not in all.
func (w *world) checkWork(t *testing.T, young []work) {
	if steps.Taken() == 0 {
		t.Fatal("this build counts no steps; choose a site with -run TestGo/NAME")
	}
	old := w.measure()
	for attempt := 1; attempt < workAttempts && !slices.EqualFunc(old, young, w.isNear); attempt++ {
		for i, again := range w.measure() {
			old[i] = work{min(old[i].steps, again.steps), min(old[i].bytes, again.bytes)}
		}
	}
	for i, f := range w.features {
		if !w.isNear(old[i], young[i]) {
			t.Errorf("a round of %s cost %v, and now over %v times as much: %v", f.name, young[i], maxWorkRatio, old[i])
		}
	}
	for i, f := range w.features {
		t.Logf("%-18s %v, then %v", f.name, young[i], old[i])
	}
}
