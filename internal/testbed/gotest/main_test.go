package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

const sample = "./testdata/sample"

// runUnitTier returns the log of the sample's unit run.
func runUnitTier(t *testing.T) string {
	tier.Integration(t)
	t.Setenv("TIER", "unit")
	t.Setenv("PLAYED", filepath.Join(t.TempDir(), "played"))
	log := filepath.Join(t.TempDir(), "unit.json")
	if err := run(log, selection{}, []string{sample}); err != nil {
		t.Fatal(err)
	}
	return log
}

func TestTwoRunsPlayEachTestOnce(t *testing.T) {
	if err := run(filepath.Join(t.TempDir(), "log"), selection{unitLog: runUnitTier(t)}, nil); err != nil {
		t.Fatal(err)
	}
	played, err := os.ReadFile(os.Getenv("PLAYED"))
	want := []string{"TestClusterSettings", "TestMixed/unit", "TestCluster", "TestMixed/a|b_(c/d)"}
	if !slices.Equal(strings.Fields(string(played)), want) {
		t.Errorf("played %q (%v), want %q", played, err, want)
	}
}

func TestARunOfOtherPackagesFails(t *testing.T) {
	err := run(filepath.Join(t.TempDir(), "log"), selection{unitLog: runUnitTier(t), only: []string{"renamed"}}, nil)
	if err == nil || !strings.Contains(err.Error(), "no test ran") {
		t.Errorf("got %v", err)
	}
}

func TestRunsThatMustFail(t *testing.T) {
	unitLog := runUnitTier(t)
	for name, c := range map[string]struct {
		variable, value, unitLog string
		args                     []string
		want                     string
	}{
		"failing test":      {"FAILING", "TestCluster", unitLog, nil, "sample TestCluster"},
		"changing name":     {"SUFFIX", "2", unitLog, nil, "did not run"},
		"outdated pattern":  {"TIER", "unit", "", []string{sample, "-run", "Renamed"}, "no test ran"},
		"no kernel support": {"TIER", "long", "", []string{sample}, "sample TestUnsupported"},
		"unknown tier":      {"TIER", "weekly", "", []string{sample}, "exit status"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(c.variable, c.value)
			err := run(filepath.Join(t.TempDir(), "log"), selection{unitLog: c.unitLog}, c.args)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want an error with %q", err, c.want)
			}
		})
	}
}
