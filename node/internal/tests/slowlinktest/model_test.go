// Package slowlinktest is a model-based test that a slow link loses nothing. Each seed draws the clients' links and a
// story of rooms, logs, queues, lanes and streams, and plays it against a whole node in virtual time.
//
// A seed fixes the story, but not the order of goroutines, so a narrow failure may need -count to show again.
package slowlinktest

import (
	"flag"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var timeline = flag.Duration("timeline", 0, "with -v, print at this interval what each link has carried")

const (
	maxByteRatio = 1.2
	pingBytes    = 8000 // of the PINGs that ask for an acknowledgement which waits behind a first flight
	// lateInOneStory is allowed beside maxLateShare in a short run, because late probes come in groups.
	lateInOneStory   = 12
	minSeedsForShare = 1000
)

func seedCount() uint64 {
	return uint64(tier.Seeds(40))
}

func TestSeeds(t *testing.T) {
	tier.Integration(t)
	count := seedCount()
	var mu sync.Mutex
	failed := map[rule][]uint64{}
	var probes, lateProbes, lateSeeds int64
	var worst outcome
	var worstSeed uint64
	t.Cleanup(func() {
		t.Logf("%d of %d probes were late, in %d of %d seeds", lateProbes, probes, lateSeeds, count)
		t.Logf("the longest wait was %.1f times the limit, in seed %d", worst.lateness, worstSeed)
		allowed := maxLateShare * float64(probes)
		if count < minSeedsForShare {
			allowed += lateInOneStory
		}
		if float64(lateProbes) > allowed {
			t.Errorf("more than %v of the probes were late", maxLateShare)
		}
		for _, r := range slices.Sorted(maps.Keys(failed)) {
			list := slices.Sorted(slices.Values(failed[r]))
			t.Logf("%s broke in %d of %d seeds, first in %v", r, len(list), count, list[:min(len(list), 12)])
		}
	})
	first := uint64(tier.FirstSeed())
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			o := testSeed(t, seed)
			mu.Lock()
			defer mu.Unlock()
			probes += o.probes
			lateProbes += o.lateProbes
			lateSeeds += min(o.lateProbes, 1)
			if o.lateness > worst.lateness {
				worst = o
				worstSeed = seed
			}
			for r := range o.broken {
				failed[r] = append(failed[r], seed)
			}
		})
	}
}

// testSeed plays a story on its links and then on fast ones, and returns the first outcome, with the rules that broke
// in both.
func testSeed(t *testing.T, seed uint64) outcome {
	s := drawStory(seed)
	defer func() {
		if t.Failed() || seedCount() == 1 {
			t.Logf("repeat: TIER=integration FIRST_SEED=%d SEEDS=1\n%v", seed, s)
		}
	}()
	// Virtual time stands still while a goroutine waits for a mutex, so one that is held across a blocked write hangs.
	hang := time.AfterFunc(timeouts.Long, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("seed %d hangs; look for a goroutine that waits for a mutex", seed))
	})
	defer hang.Stop()
	slow := play(t, s, 0)
	// Both runs last equally long, so that they have the same idle traffic.
	fast := play(t, s.onFastLinks(), slow.took)
	broken := slow.broken
	for r, text := range fast.broken {
		broken[r] = strings.TrimSpace(broken[r] + " on fast links " + text)
	}
	if text := compareBytes(s, slow, fast); text != "" {
		broken[ruleBytes] = text
	}
	for _, r := range slices.Sorted(maps.Keys(broken)) {
		t.Errorf("%s: %s", r, broken[r])
	}
	return slow
}

// compareBytes describes the first client whose link carried too much.
func compareBytes(s story, slow, fast outcome) string {
	for i := range s.clients {
		// What was in flight on the broken socket may also cross the link of the client at the other end again.
		got := slow.wire[i].sum() - slow.inFlight - pingBytes
		ratio := float64(got) / float64(fast.wire[i].sum())
		if ratio > maxByteRatio {
			return fmt.Sprintf("client %d has %.2f times the bytes of a fast link in %v: %+v against %+v, %d in flight",
				i, ratio, slow.took.Round(time.Second), slow.wire[i], fast.wire[i], slow.inFlight)
		}
	}
	return ""
}
