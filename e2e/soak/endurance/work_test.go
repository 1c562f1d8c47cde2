package endurance_test

import (
	"fmt"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"
)

const (
	maxWorkRatio   = 1.3
	measuredRounds = 12
	workAttempts   = 5
)

// work is what one round of a feature costs the nodes and the clients together.
type work struct {
	allocations, bytes int64
	cpu                time.Duration
}

func workSoFar() work {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return work{int64(stats.Mallocs), int64(stats.TotalAlloc), time.Duration(usage.Utime.Nano() + usage.Stime.Nano())}
}

func (c work) String() string {
	return fmt.Sprintf("%5d allocations, %4d kB, %5.2f ms", c.allocations, c.bytes/1000, 1000*c.cpu.Seconds())
}

// measure returns the median work of a round, which leaves out the periodic tasks that fall into some rounds.
func (w *world) measure(f feature) work {
	var allocations, bytes, cpu []int64
	for range measuredRounds {
		before := workSoFar()
		w.round(f)
		after := workSoFar()
		allocations = append(allocations, after.allocations-before.allocations)
		bytes = append(bytes, after.bytes-before.bytes)
		cpu = append(cpu, int64(after.cpu-before.cpu))
	}
	median := func(values []int64) int64 {
		slices.Sort(values)
		return values[len(values)/2]
	}
	return work{median(allocations), median(bytes), time.Duration(median(cpu))}
}

// checkWork fails if a round costs more than it did. Other work can only raise a measurement, so a high one is repeated.
func (w *world) checkWork(t *testing.T, f feature, young work) {
	old := w.measure(f)
	for attempt := 1; attempt < workAttempts && w.costsMore(old, young); attempt++ {
		time.Sleep(time.Second)
		old = w.measure(f)
	}
	t.Logf("%-18s %v; then %v", f.name, young, old)
	if w.costsMore(old, young) {
		t.Errorf("a round of %s costs over %v times as much as at first", f.name, maxWorkRatio)
	}
}

// costsMore compares counts. A search through a growing table allocates nothing, so the long form also compares the
// processor time, where virtual time keeps waiting out of it.
func (w *world) costsMore(old, young work) bool {
	grew := func(old, young int64) bool { return float64(old) > maxWorkRatio*float64(young) }
	if grew(old.allocations, young.allocations) || grew(old.bytes, young.bytes) {
		return true
	}
	return *long && w.virtual() && grew(int64(old.cpu), int64(young.cpu))
}
