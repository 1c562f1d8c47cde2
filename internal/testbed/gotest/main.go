// Command gotest runs `go test` with its arguments, logs the events, and lists the slowest tests. It fails if no test
// ran. With -skipped-in it runs just the integration tests that the log of a unit run shows as skipped, so that the two
// runs together play each test once.
//
//	gotest -log FILE [-skipped-in FILE [-only PACKAGES]] [-reuse PACKAGES] -- [arguments of go test]
//	gotest -build -skipped-in FILE -reuse PACKAGES
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// packagesAtOnce suits two cores, because integration tests wait much.
const packagesAtOnce = 3

func main() {
	logFile := flag.String("log", "bin/logs/go.json", "where to write the events")
	unitLog := flag.String("skipped-in", "", "the log of a unit run")
	only := flag.String("only", "", "with -skipped-in, the import paths whose tests to run (default: all)")
	reused := flag.String("reuse", "", "import paths to test, whose binaries are kept in bin/tests for the next run")
	buildOnly := flag.Bool("build", false, "only build the binaries that a run with -skipped-in and -reuse needs")
	flag.Parse()
	var err error
	if *buildOnly {
		err = buildSkipped(*unitLog, strings.Fields(*reused))
	} else {
		err = run(*logFile, selection{*unitLog, strings.Fields(*only), strings.Fields(*reused)}, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAILED:", err)
		os.Exit(1)
	}
}

// A selection holds the flags that choose the tests. With the zero value, the arguments of go test do.
type selection struct {
	unitLog      string
	only, reused []string
}

func run(logFile string, s selection, args []string) error {
	if err := os.MkdirAll(filepath.Dir(logFile), 0o777); err != nil {
		return err
	}
	log, err := os.Create(logFile + ".part") // an interrupted run must not pass for a whole one
	if err != nil {
		return err
	}
	defer log.Close()
	r := newReport(os.Stdout, log)
	r.verbose = slices.Contains(args, "-v")
	switch {
	case s.unitLog != "":
		err = runSkipped(r, s, args)
	case len(s.reused) > 0:
		err = runReusing(r, s.reused, args)
	default:
		err = goTest(r, args)
	}
	return errors.Join(r.conclude(), err, os.Rename(log.Name(), logFile))
}

func goTest(r *report, args []string, env ...string) error {
	command := exec.Command("go", append([]string{"test", "-json", "-vet=off", "-count=1"}, args...)...)
	command.Env = append(os.Environ(), env...)
	command.Stderr = os.Stderr
	events, err := command.StdoutPipe()
	if err != nil {
		return err
	}
	if err := command.Start(); err != nil {
		return err
	}
	err = r.read(events)
	events.Close()
	return errors.Join(err, command.Wait())
}

func runReusing(r *report, packages, args []string) error {
	byFolder := foldersOf(packages).group(packages)
	errs := make([]error, len(byFolder))
	var running sync.WaitGroup
	for folder, names := range byFolder {
		running.Go(func() { errs[folder] = goTest(r, slices.Concat(keepIn(folder), args, names)) })
	}
	running.Wait()
	return errors.Join(errs...)
}

func readUnitLog(name string) (*report, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	unit := newReport(io.Discard, io.Discard)
	return unit, unit.read(file)
}

func runSkipped(r *report, s selection, args []string) error {
	unit, err := readUnitLog(s.unitLog)
	if err != nil {
		return err
	}
	skipped := unit.integration
	if len(skipped) == 0 { // that run had a higher tier
		r.results = unit.results
	}
	if len(s.only) > 0 {
		maps.DeleteFunc(skipped, func(name string, _ []string) bool { return !slices.Contains(s.only, name) })
	}
	kept := foldersOf(s.reused)
	mostTestsFirst := func(a, b string) int { return len(skipped[b]) - len(skipped[a]) }
	packages := slices.SortedFunc(maps.Keys(skipped), mostTestsFirst)
	errs := make([]error, len(packages))
	slots := make(chan struct{}, packagesAtOnce)
	var running sync.WaitGroup
	for i, name := range packages {
		own := []string{name, "-run", pattern(skipped[name])}
		if folder, ok := kept[name]; ok {
			own = append(own, keepIn(folder)...)
		}
		slots <- struct{}{}
		running.Go(func() {
			errs[i] = goTest(r, append(own, args...), "TIER=integration")
			<-slots
		})
	}
	running.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return r.expect(skipped)
}

// pattern matches exactly these tests and subtests.
func pattern(tests []string) string {
	var choices []string
	for _, name := range tests {
		choices = append(choices, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(choices, "|")
}
