// Package compat checks that this checkout opens what every release has stored, and that it works with the programs,
// clients and nodes of the latest release. Run it with `make compat`.
package compat

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var releaseRoot = flag.String("release", "", "the folder in which compat/release has built the latest release")

// versions lists all releases, the oldest first.
func versions(t *testing.T) (names []string) {
	for line := range strings.Lines(read(t, "releases")) {
		names = append(names, strings.Fields(line)[0])
	}
	return names
}

func start(t *testing.T) {
	t.Helper()
	tier.Integration(t)
	t.Parallel()
}

// builds returns the latest release and this checkout.
func builds(t *testing.T) (release, current testbed.Build) {
	t.Helper()
	tier.Integration(t)
	if *releaseRoot == "" {
		t.Skip("run with `make compat`")
	}
	all := versions(t)
	return testbed.Build{Name: all[len(all)-1], Root: *releaseRoot}, testbed.Current()
}

// startWithRelease is builds for a test that may run beside others.
func startWithRelease(t *testing.T) (release, current testbed.Build) {
	t.Helper()
	release, current = builds(t)
	t.Parallel()
	return release, current
}

// run runs a program that must succeed, and returns its standard output.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), 5*timeouts.Long)
	defer cancel()
	command := exec.CommandContext(ctx, program, args...)
	command.Dir, command.Stderr = dir, &stderr
	stdout, err := command.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", command, err, stdout, &stderr)
	}
	return string(stdout)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

var check = testbed.Check
