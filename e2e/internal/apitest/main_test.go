// Package apitest tests the public API of the Go and the JavaScript client against a real node: with a table of cases
// that both must answer alike, and with seeded random programs. It needs `make build`.
//
//	go test ./e2e/internal/apitest -seeds 2000
//	go test ./e2e/internal/apitest -run Seeds -first 17 -seeds 1 -v    # one seed, with its steps and events
//	go test ./e2e/internal/apitest -run Seeds -release "$(compat/release 0.1.0)" -v
//	go test ./e2e/internal/apitest -run Features -release "$(compat/release 0.2.0)" -seeds 200 -v
//	go test ./e2e/internal/apitest -run Features -first 17 -seeds 1 -steps 2,5    # shrink a failure
//
// A seed fixes the program but not the scheduling, so a failure may need -count to recur. With -release, TestSeeds
// passes only if it finds the known faults of 0.1.0, and TestFeatures those of 0.2.0.
package apitest

import (
	"encoding/json"
	"flag"
	"os"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

var (
	seeds      = flag.Int("seeds", 50, "number of random programs")
	firstSeed  = flag.Int("first", 1, "first seed")
	onlySteps  = flag.String("steps", "", "in TestFeatures, run only the steps with these numbers")
	workers    = flag.Int("workers", 12, "programs that run at once")
	traceDir   = flag.String("traces", "", "existing directory for a trace of each program's core")
	releaseDir = flag.String("release", "", "test the release built in this directory instead of the checkout")
)

// system is a node and one driver for each language.
type system struct {
	node    string
	drivers [2]*testbed.Driver // Go, JavaScript
}

func startSystem(t *testing.T) system {
	build := chooseBuild(t)
	return system{build.StartNode(t).URL(), [2]*testbed.Driver{build.StartGo(t), build.StartJS(t)}}
}

func chooseBuild(t *testing.T) testbed.Build {
	if testing.Short() {
		t.Skip("starts processes")
	}
	build := testbed.Current()
	if *releaseDir != "" {
		build = testbed.Build{Name: "release", Root: *releaseDir}
	}
	// Looking at the files also ties Go's test cache to them.
	for _, file := range []string{"bin/hyroute", "web/dist/hyroute.js"} {
		if _, err := os.Stat(build.Path(file)); err != nil {
			if os.Getenv("CI") != "" || *releaseDir != "" {
				t.Fatal(err)
			}
			t.Skipf("run `make build` first: %v", err)
		}
	}
	return build
}

func encode(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}
