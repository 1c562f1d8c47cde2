package server

import (
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
)

// Whatever a client costs, the guard fills the room for connections, never exceeds it, and seldom collects.
func TestTheMemoryGuardFillsItsRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range tier.EachSeed(50) {
			random := rand.New(rand.NewPCG(seed, 0))
			cost := 8<<10 + random.Int64N(unmeasuredCost-8<<10)
			var actual, measured int64
			var collections uint64
			g := &memoryGuard{available: 256 << 20, budget: budget.New(1 + random.Int64N(512<<20))}
			g.measure = func() (int64, uint64) { return measured, collections }
			g.collect = func() {
				measured = actual
				collections++
			}
			for range 30_000 {
				admitted := g.admit()
				if admitted {
					actual += cost
				}
			}
			left := g.share(usablePercent) - g.kept() - actual
			if left < 0 || left > g.share(reopenPercent) || collections > 30 {
				t.Fatalf("seed %d: %d bytes are left after %d collections", seed, left, collections)
			}
			actual /= 2
			time.Sleep(time.Second)
			if admitted := g.admit(); !admitted {
				t.Fatalf("seed %d: nobody is admitted after clients have left", seed)
			}
		}
	})
}

func TestAMemberWithLittleMemoryIsWarned(t *testing.T) {
	for available, want := range map[int64]bool{256 << 20: true, 1 << 30: false} {
		var log strings.Builder
		warnOfSmallMember(slog.New(slog.NewTextHandler(&log, nil)), available)
		if strings.Contains(log.String(), "needs 1024 MiB") != want {
			t.Errorf("with %d bytes: %q", available, log.String())
		}
	}
}
