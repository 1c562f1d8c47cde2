package soak_test

import (
	"flag"
	"testing"
	"time"

	"github.com/hyroute/hyroute/e2e/internal/soak"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

var minutes = flag.Float64("minutes", 0, "how long; 0: half a minute")

func TestSoak(t *testing.T) {
	tier.Integration(t)
	o := soak.Options{For: 30 * time.Second, Seed: uint64(tier.FirstSeed()), Folder: t.TempDir(), Say: t.Logf}
	if *minutes > 0 {
		o.For = time.Duration(*minutes * float64(time.Minute))
	}
	t.Logf("FIRST_SEED=%d", o.Seed)
	report, err := soak.Run(t.Context(), o)
	t.Logf("faults %v, deliveries by path %v", report.Faults, report.Paths)
	if err != nil {
		t.Fatal(err)
	}
	if report.Paths["direct"] == 0 || report.Paths["relay"] == 0 {
		t.Errorf("one path was never used: %v", report.Paths)
	}
}
