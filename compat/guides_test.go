package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// manualOf returns the pages that a build's users read, as one text.
func manualOf(t *testing.T, build testbed.Build) string {
	pages, err := filepath.Glob(build.Path("docs/*.md"))
	check(t, err)
	var manual strings.Builder
	for _, page := range append(pages, build.Path("README.md")) {
		manual.WriteString(read(t, page))
	}
	return manual.String()
}

// TestGoProgramsCompile takes each whole program from the release's manual.
func TestGoProgramsCompile(t *testing.T) {
	release, current := startWithRelease(t)
	programs := regexp.MustCompile("(?s)```go\n(package main\n.*?)```").FindAllStringSubmatch(manualOf(t, release), -1)
	if len(programs) == 0 {
		t.Fatal("the manual has no programs")
	}
	for i, program := range programs {
		file := filepath.Join(t.TempDir(), "program"+strconv.Itoa(i)+".go")
		check(t, os.WriteFile(file, []byte(program[1]), 0o600))
		run(t, current.Root, "go", "vet", file)
	}
}

// TestGuides puts the programs of the release's guides to work with this build.
func TestGuides(t *testing.T) {
	release, current := builds(t)
	tier.Long(t)
	run(t, current.Root, "env", "PAGES="+release.Root, "make", "-o", "build", "guides")
}
