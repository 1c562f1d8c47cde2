package host

import (
	gobuild "go/build"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/structure"
)

const modulePath = "github.com/hyroute/hyroute/"

// A layer sees the port and wire formats. It may import neither host, and so the loop, nor another layer.
func TestLayersImportOnlyThePortAndWireFormats(t *testing.T) {
	allowed := []string{
		"host/internal/layer", "internal/feedwire", "internal/pacing", "internal/roomwire", "runtime/address",
		"runtime/message", "internal/congestion", "internal/nonblocking", "internal/positions", "host/internal/feed",
		"internal/sendbatch",
	}
	clock := regexp.MustCompile(`\btime\.(Now|Since|Until|After|AfterFunc|NewTimer|NewTicker|Tick|Sleep)\(`)
	for _, name := range []string{"layer", "feed", "queues", "rooms", "rooms/stored", "streams"} {
		pkg, err := gobuild.ImportDir("internal/"+name, 0)
		check(t, err)
		for _, imported := range pkg.Imports {
			ours, ok := strings.CutPrefix(imported, modulePath)
			if ok && !slices.Contains(allowed, ours) && !strings.HasPrefix(ours, "host/internal/"+name+"/") {
				t.Errorf("%s imports %s", name, ours)
			}
		}
		for _, file := range pkg.GoFiles {
			if use := clock.Find(readFile(t, path.Join(pkg.Dir, file))); use != nil {
				t.Errorf("%s/%s calls %s): use the port's clock", name, file, use)
			}
		}
	}
}

func TestLoopAndSavedStateNameNoFeature(t *testing.T) {
	feature := regexp.MustCompile(`(?i)room|stream|queue|topic|consumer|destination`)
	for _, file := range []string{
		"loop.go", "effects.go", "outbox.go", "deliveries.go", "restored.go", "saved.go", "previous_run.go",
		"persistence.go",
	} {
		if word := feature.Find(readFile(t, file)); word != nil {
			t.Errorf("%s names the feature %q", file, word)
		}
	}
}

func TestLoopIsDividedIntoPartsThatOwnTheirFields(t *testing.T) {
	pkg := structure.Load(t, ".")[0]
	pkg.CheckParts(t, "coreClock", "deliveries", "endpointTable", "claims", "transports", "persistence", "queries",
		"policyState", "stalls", "deadlocks")
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(name)
	check(t, err)
	return text
}
