package compat

import (
	"compress/gzip"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
)

const cores = "../host/internal/replay/cores/"

// TestFixtures opens what each release has stored. TestNativeFixtures has the remaining kind.
func TestFixtures(t *testing.T) {
	start(t)
	for _, kind := range []string{"cluster", "data", "objects", "chromium", "webkit", "file-store", "partial-files"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			run(t, testbed.Current().Root, "node", "--test-reporter=spec", "compat/stored/open.mjs", kind)
		})
	}
}

// TestEachCoreIsArchived makes sure that this build can replay any crash journal of a release.
func TestEachCoreIsArchived(t *testing.T) {
	for _, version := range versions(t) {
		if _, err := os.Stat(cores + version + ".wasm.gz"); err != nil {
			t.Error(err)
		}
	}
}

func TestArchivedCoreIsTheReleased(t *testing.T) {
	release, _ := startWithRelease(t)
	name := release.Name + ".wasm.gz"
	archive, err := gzip.NewReader(strings.NewReader(read(t, cores+name)))
	check(t, err)
	archived, err := io.ReadAll(archive)
	check(t, err)
	for row := range strings.Lines(read(t, cores+"README.md")) {
		if strings.Contains(row, name) && strings.Contains(row, runtime.Version()+" ") {
			if string(archived) != read(t, release.Path("bin/hyroute.wasm")) {
				t.Errorf("%s differs from the module that the release builds", name)
			}
			return
		}
	}
	t.Skipf("%s was not built with %s, so its bytes cannot be compared", name, runtime.Version())
}
