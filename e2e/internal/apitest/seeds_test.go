package apitest

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// The kinds of fault that a failure is reported as.
const (
	heldUp     = "one message holds up unrelated ones"
	altered    = "a value changed"
	stale      = "stale knowledge of a peer"
	late       = "a call outlived its deadline"
	leaked     = "something is left after close"
	badHistory = "history violation"
	wrong      = "wrong outcome"
	wrongPath  = "wrong path or needless dial"
)

// findings collects the failures of all seeds by kind.
type findings struct {
	mu     sync.Mutex
	byKind map[string][]string
}

// reporter ends a test at its first fault.
type reporter struct {
	*testing.T
	found *findings
}

func (r reporter) fault(kind, format string, args ...any) {
	r.Helper()
	text := fmt.Sprintf(format, args...)
	r.found.mu.Lock()
	r.found.byKind[kind] = append(r.found.byKind[kind], r.Name()+": "+text)
	r.found.mu.Unlock()
	r.T.Fatalf("%s: %s", kind, text)
}

// Fatalf receives the failures of package testbed.
func (r reporter) Fatalf(format string, args ...any) { r.fault(wrong, format, args...) }

func TestSeeds(t *testing.T) {
	s := startSystem(t)
	found := runSeeds(t, tier.Seeds(defaultSeeds), *workers, func(t reporter, seed int) { play(t, s, seed) })
	t.Run("left on the node", func(t *testing.T) {
		observer := s.drivers[0].Connect(t, control.Options{URL: s.node})
		if count := observer.Do("consumers", "").Body; count != "0" {
			reporter{t, found}.fault(leaked, "the node has %s consumers", count)
		}
	})
	s.checkLeaks(t, found)
	found.summarize(t)
}

// runSeeds plays each seed as a subtest. Programs mostly wait, so -parallel's default would be too low.
func runSeeds(t *testing.T, count, atOnce int, play func(t reporter, seed int)) *findings {
	found := &findings{byKind: map[string][]string{}}
	var running sync.WaitGroup
	slots := make(chan struct{}, max(atOnce, 1))
	for seed := tier.FirstSeed(); seed < tier.FirstSeed()+count; seed++ {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint(seed), func(t *testing.T) { play(reporter{t, found}, seed) })
		})
	}
	running.Wait()
	return found
}

func (s system) checkLeaks(t *testing.T, found *findings) {
	for _, driver := range s.drivers {
		t.Run("left in "+driver.Language, func(t *testing.T) {
			if leaks := driver.Leaks(t); leaks != "" {
				reporter{t, found}.fault(leaked, "%s", leaks)
			}
		})
	}
}

// summarize logs the faults by kind.
func (f *findings) summarize(t *testing.T) {
	for _, kind := range slices.Sorted(maps.Keys(f.byKind)) {
		t.Logf("%d x %s, such as %.300s", len(f.byKind[kind]), kind, f.byKind[kind][0])
	}
}
