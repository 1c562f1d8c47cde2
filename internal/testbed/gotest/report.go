package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// id names a test, or a package if Test is empty.
type id struct{ Package, Test string }

// event is a line of `go test -json`.
type event struct {
	id
	Action, Output string
	Elapsed        float64
}

// report prints what plain `go test` would, and remembers each test's result. A verbose one prints all output first.
type report struct {
	out     io.Writer
	log     *json.Encoder
	verbose bool

	mu          sync.Mutex
	output      map[id][]string // until the test passes or its package ends
	results     map[id]event
	integration map[string][]string // by package, the tests that were skipped for their tier
}

func newReport(out, log io.Writer) *report {
	return &report{
		out: out, log: json.NewEncoder(log),
		output: map[id][]string{}, results: map[id]event{}, integration: map[string][]string{},
	}
}

func (r *report) read(events io.Reader) error {
	decoder := json.NewDecoder(events)
	for decoder.More() {
		var e event
		if err := decoder.Decode(&e); err != nil {
			return err
		}
		if err := r.add(e); err != nil {
			return err
		}
	}
	return nil
}

func (r *report) add(e event) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if strings.HasSuffix(e.Output, tier.NeedsIntegration+"\n") {
		r.integration[e.Package] = append(r.integration[e.Package], e.Test)
	}
	if r.verbose || e.Action == "build-output" {
		fmt.Fprint(r.out, e.Output)
	}
	switch {
	case e.Action == "pass" || e.Action == "skip" || e.Action == "fail":
		r.end(e)
	case strings.HasPrefix(strings.TrimSpace(e.Output), "--- FAIL: "+e.Test+" ("):
		r.output[e.id] = slices.Insert(r.output[e.id], 0, e.Output) // .ci/failures expects the name before the errors
	case e.Action == "output" && !strings.HasPrefix(e.Output, "=== "):
		r.output[e.id] = append(r.output[e.id], e.Output)
	}
	return r.log.Encode(e)
}

func (r *report) end(e event) {
	r.results[e.id] = e
	if e.Action != "fail" {
		delete(r.output, e.id)
	}
	if e.Test != "" {
		return
	}
	if e.Action == "pass" && !r.verbose {
		fmt.Fprintf(r.out, "ok  \t%s\t%.1fs\n", e.Package, e.Elapsed)
	}
	// What remains is from the tests that failed, and from those that a panic or a timeout interrupted.
	for test, lines := range r.output {
		if test.Package == e.Package {
			fmt.Fprint(r.out, strings.Join(lines, ""))
			delete(r.output, test)
		}
	}
}

// expect returns an error unless each of these tests has a result.
func (r *report) expect(tests map[string][]string) error {
	for pkg, names := range tests {
		for _, name := range names {
			if _, ended := r.results[id{pkg, name}]; !ended {
				return fmt.Errorf("%s %s did not run: its name must be the same in each run", pkg, name)
			}
		}
	}
	return nil
}

// conclude lists the slowest tests. Its error names those that failed.
func (r *report) conclude() error {
	slowestFirst := func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) }
	var failures []error
	passed := 0
	for _, e := range slices.SortedFunc(maps.Values(r.results), slowestFirst) {
		if e.Action == "fail" {
			failures = append(failures, fmt.Errorf("%s %s", e.Package, e.Test))
		}
		if e.Action != "pass" || e.Test == "" {
			continue
		}
		passed++
		if passed <= 5 {
			fmt.Fprintf(r.out, "slowest\t%.1fs\t%s %s\n", e.Elapsed, e.Package, e.Test)
		}
	}
	if passed == 0 && len(failures) == 0 {
		return errors.New("no test ran")
	}
	fmt.Fprintln(r.out, passed, "tests and subtests passed")
	return errors.Join(failures...)
}
