package world

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

var keep = flag.String("keep", "../../regress", "where TestSeeds keeps the plans that failed")

// shrinkTries bounds how long a failing seed shrinks.
const shrinkTries = 400

// TestSeeds plays worlds. Each is played twice, the second time with every machine restored from snapshot and journal now
// and then, and must give the same trace. The machines' records must add up to their snapshots.
func TestSeeds(t *testing.T) {
	tier.Integration(t)
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // worlds are small and short: to collect takes longer than to play
	count := uint64(tier.Seeds(400))
	first := uint64(tier.FirstSeed())
	start := time.Now()
	var next atomic.Uint64
	var steps, deliveries, failed atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for {
				n := next.Add(1) - 1
				if n >= count || failed.Load() >= 5 {
					return
				}
				r := playSeed(t, first+n)
				if r.Failure != nil {
					failed.Add(1)
				}
				steps.Add(int64(r.Steps))
				deliveries.Add(int64(r.Summary.Delivered))
			}
		})
	}
	workers.Wait()
	took := time.Since(start).Seconds()
	t.Logf("%d seeds twice in %.1f s: %.0f seeds/s, %d steps, %d deliveries", min(next.Load(), count), took, float64(min(next.Load(), count))/took, steps.Load(), deliveries.Load())
	if deliveries.Load() == 0 {
		t.Error("no message was ever delivered: these worlds show nothing")
	}
}

func playSeed(t *testing.T, seed uint64) Result {
	p := Generate(seed)
	r := playAllWays(p)
	if r.Failure != nil {
		blame(t, p, r.Failure)
	}
	return r
}

// compactShare divides the seeds, and gives the number of plans that are also played with compact cores.
const compactShare = 10

// playAllWays returns the result of a plan's first run, with the first failure of any run.
func playAllWays(p *Plan) Result {
	r := Run(p, recording(1, false), nil)
	if r.Failure != nil {
		return r
	}
	again := recording(19, false)
	again.Every = 97
	s := Run(p, again, nil)
	switch {
	case s.Failure != nil:
		r.Failure = s.Failure
	case s.Hash != r.Hash:
		r.Failure = &Failure{
			Rule: "same-in-same-out",
			Text: "two runs of this plan, the second with restored machines, give different traces",
		}
	case p.Seed%compactShare == 0:
		r.Failure = Run(p, recording(1, true), nil).Failure
	}
	return r
}

// broken is the promise that a plan breaks, or none.
func broken(p *Plan) *Failure { return playAllWays(p).Failure }

// blame shrinks a failing plan, keeps it, and shows the end of its trace.
func blame(t *testing.T, p *Plan, f *Failure) {
	small := Shrink(p, shrinkTries, func(q *Plan) bool {
		g := broken(q)
		return g != nil && g.Rule == f.Rule
	})
	g := broken(small)
	if g == nil {
		g = f
	}
	name, err := Keep(*keep, small, g)
	if err != nil {
		t.Errorf("seed %d: %v", p.Seed, err)
	}
	var tail [][]byte
	Run(small, Linked(), func(step []byte) {
		tail = append(tail, bytes.Clone(step))
		if len(tail) > 12 {
			tail = tail[1:]
		}
	})
	t.Errorf("seed %d: %v\nshrunk from %d to %d actions, kept as %s\n%s\nlast steps:\n%s", p.Seed, g, len(p.Actions), len(small.Actions), name, small, bytes.Join(tail, []byte("\n")))
}

// TestRegress plays all plans that once failed.
func TestRegress(t *testing.T) {
	tier.Integration(t)
	files, err := filepath.Glob("../../regress/*.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range files {
		t.Run(filepath.Base(name), func(t *testing.T) {
			b, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			p, err := ParsePlan(string(b))
			if err != nil {
				t.Fatal(err)
			}
			if f := broken(p); f != nil {
				t.Error(f)
			}
		})
	}
}
