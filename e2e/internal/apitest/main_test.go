// Package apitest tests the public API of the Go and the JavaScript client against a real node: with a table of cases
// that both must answer alike, and with seeded random programs. It needs `make build`. The model's part for Durable
// Objects is e2e/workerd/api-model.test.mjs.
//
//	export TIER=integration
//	SEEDS=2000 go test ./e2e/internal/apitest
//	FIRST_SEED=17 SEEDS=1 go test ./e2e/internal/apitest -run Seeds -v    # one seed, with its steps and events
//	SEEDS=200 go test ./e2e/internal/apitest -run Crowds    # many callers on one listener
//	FIRST_SEED=17 SEEDS=1 go test ./e2e/internal/apitest -run Features -steps 2,5    # shrink a failure
//
// A seed fixes the program but not the scheduling, so a failure may need -count to recur.
package apitest

import (
	"encoding/json"
	"flag"
	"os"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

var (
	onlySteps = flag.String("steps", "", "in TestFeatures, run only the steps with these numbers")
	workers   = flag.Int("workers", 12, "programs that run at once")
	traceDir  = flag.String("traces", "", "existing directory for a trace of each program's core")
)

const defaultSeeds = 50

func runsOneSeed() bool { return tier.Seeds(defaultSeeds) == 1 }

// system is a node and one driver for each language.
type system struct {
	node    string
	drivers [2]*testbed.Driver // Go, JavaScript
}

func startSystem(t *testing.T) system {
	build := currentBuild(t)
	return system{build.StartNode(t).URL(), [2]*testbed.Driver{build.StartGo(t), build.StartJS(t)}}
}

func currentBuild(t *testing.T) testbed.Build {
	tier.Integration(t)
	build := testbed.Current()
	// Looking at the files also ties Go's test cache to them.
	for _, file := range []string{"bin/hyroute", "web/dist/hyroute.js"} {
		if _, err := os.Stat(build.Path(file)); err != nil {
			t.Fatalf("run `make build` first: %v", err)
		}
	}
	return build
}

func encode(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}
