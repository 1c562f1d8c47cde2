// Package compat checks that programs written for each release, and the data it stored, work with this checkout.
// Run it with `make compat`; without the -release flag every test is skipped.
package compat

import (
	"bytes"
	"context"
	"flag"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var releases []testbed.Build

func init() {
	flag.Func("release", "VERSION=DIRECTORY of a release that compat/release has built", func(value string) error {
		version, dir, _ := strings.Cut(value, "=")
		releases = append(releases, testbed.Build{Name: version, Root: dir})
		return nil
	})
}

// The releases that introduced something.
const (
	first  = "0.1.0"
	second = "0.2.0"
	third  = "0.3.0"
	fourth = "0.4.0"
	fifth  = "0.5.0"
	eighth = "0.8.0"
)

func start(t *testing.T) {
	t.Helper()
	startAlone(t)
	t.Parallel()
}

func startAlone(t *testing.T) {
	t.Helper()
	tier.Integration(t)
	if len(releases) == 0 {
		t.Skip("run with `make compat`")
	}
}

// releaseTest checks this checkout against one release.
type releaseTest func(t *testing.T, release, current testbed.Build)

// eachRelease runs a test for the release named since, and for every later one.
func eachRelease(t *testing.T, since string, test releaseTest) {
	start(t)
	first := slices.IndexFunc(releases, func(b testbed.Build) bool { return b.Name == since })
	for _, release := range releases[first:] {
		t.Run(release.Name, func(t *testing.T) {
			t.Parallel()
			test(t, release, testbed.Current())
		})
	}
}

// sampleReleases is eachRelease for a slow test. The integration tier takes only the latest release.
func sampleReleases(t *testing.T, since string, test releaseTest) {
	eachRelease(t, since, shortRunWith(test))
}

// shortRunWith limits a test in the integration tier to the latest release and the named ones.
func shortRunWith(test releaseTest, names ...string) releaseTest {
	return func(t *testing.T, release, current testbed.Build) {
		latest := releases[len(releases)-1]
		if release.Name != latest.Name && !slices.Contains(names, release.Name) {
			tier.Long(t)
		}
		test(t, release, current)
	}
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
