package endurance_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/overlay"
)

const moduleRoot = "../../../.."

func readSources() overlay.Sources {
	folders := []string{"host", "internal/machine", "internal/relaycrypt", "node", "p2p", "runtime", "stubs"}
	return must(overlay.Read(moduleRoot, folders...))
}

func inModule(path string) string { return must(filepath.Abs(filepath.Join(moduleRoot, path))) }

// shrink ends the test unless each bound matches once. A run with the product's own value would report a false leak.
func shrink(t *testing.T, all overlay.Sources, bounds []bound) {
	var stale []string
	for _, b := range bounds {
		pattern := regexp.MustCompile("(" + b.before + `)[\w. *<]+(\(\))?`)
		folder := inModule(b.folder)
		found := 0
		for path, text := range all {
			if filepath.Dir(path) == folder {
				found += len(pattern.FindAllString(text, -1))
				all[path] = pattern.ReplaceAllString(text, "${1}"+b.value)
			}
		}
		if found != 1 {
			stale = append(stale, fmt.Sprintf("%s has %d matches of %#q, want 1", b.folder, found, b.before))
		}
	}
	if len(stale) > 0 {
		t.Fatalf("bounds_test.go does not fit the source:\n%s", strings.Join(stale, "\n"))
	}
}

// buildWith compiles this test with other bounds, and returns the command that runs it.
func buildWith(t *testing.T, folder string, bounds []bound) []string {
	all := readSources()
	shrink(t, all, bounds)
	moduleOverlay := must(all.Flag(folder))
	check(all.CountSteps())
	program := filepath.Join(folder, "endurance")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-s -w",
		must(all.Flag(folder)), "-o", program)
	output, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return []string{program, "-module-overlay=" + moduleOverlay}
}
