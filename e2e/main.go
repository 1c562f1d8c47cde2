//go:build linux

// Command e2e runs the main job as a user would meet it: real browsers and native peers, each in a network namespace of
// its own, a real Message Node, real data channels, and faults on the real packets between them.
//
// It prints one JSON line a case and pair, and nothing else, on standard output; what it has to say to a person goes to
// standard error. It exits with 1 if any line is not ok. README.md beside it says what the cases are and how they are
// judged.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/lan"
)

// settings are what the command line says.
type settings struct {
	hyroute, peer, web string // paths
	module             string // path of the core that a wazero end runs
	workerd            string // a folder where npm installed it
	names              string // of cases, comma between; empty: all
	pairs              string // of pairs, likewise
	short              bool
	logs               string
	trace              bool
	child              bool // this process runs one job for another
	verbose            bool
}

// sample says whether this is the short run of every case, with a few pairs of each.
func (s settings) sample() bool { return s.short && s.names == "" && s.pairs == "" }

func main() {
	var s settings
	flag.StringVar(&s.hyroute, "hyroute", "bin/hyroute", "path of the hyroute binary")
	flag.StringVar(&s.peer, "peer", "bin/peer", "path of the native test peer")
	flag.StringVar(&s.module, "module", "bin/hyroute.wasm", "path of the core for ends of the kind wazero")
	flag.StringVar(&s.web, "web", "web/dist", "the built web package")
	flag.StringVar(&s.workerd, "workerd", "e2e/workerd", "where npm installed workerd")
	flag.StringVar(&s.names, "case", "", "only these cases (comma-separated)")
	flag.StringVar(&s.pairs, "pair", "", "only these pairs (comma-separated); * matches any text")
	flag.BoolVar(&s.short, "short", false, "send fewer messages; without -case and -pair, also run fewer pairs")
	flag.StringVar(&s.logs, "logs", "", "keep histories and logs in this folder")
	flag.BoolVar(&s.trace, "trace", false, "also save the trace of both cores (with -logs)")
	flag.BoolVar(&s.verbose, "v", false, "print logs on standard error")
	flag.BoolVar(&s.child, "child", false, "internal: run one case and pair in this process")
	flag.Parse()
	if flag.NArg() > 0 { // a child would not read the flags that are appended for it
		fmt.Fprintf(os.Stderr, "e2e: unexpected argument %q; choose cases with -case\n", flag.Arg(0))
		os.Exit(2)
	}
	os.Exit(run(s))
}

func run(s settings) int {
	if !lan.Inside() {
		code, err := lan.RunInside()
		if err != nil {
			fmt.Fprintln(os.Stderr, "e2e:", err)
		}
		return code
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ok, err := runInside(ctx, s)
	if err != nil {
		fmt.Fprintln(os.Stderr, "e2e:", err)
	}
	if err != nil || !ok {
		return 1
	}
	return 0
}

// runInside runs the cases that were asked for, and says whether all were ok.
func runInside(ctx context.Context, s settings) (bool, error) {
	chosen, err := choose(s)
	if err != nil {
		return false, err
	}
	if err := lan.Settle(); err != nil {
		return false, err
	}
	if s.logs != "" {
		if err := os.MkdirAll(s.logs, 0o777); err != nil {
			return false, err
		}
	}
	lines := json.NewEncoder(os.Stdout)
	if s.child {
		l, err := chosen[0].run(ctx)
		if err != nil {
			l.Error = err.Error()
		}
		return l.OK, lines.Encode(l)
	}
	var failures []string
	for l := range runBatches(schedule(chosen, s.short), func(j job) line { return j.runInChild(ctx) }) {
		if ctx.Err() != nil {
			return false, errors.New("interrupted")
		}
		if !l.OK {
			fmt.Fprintf(os.Stderr, "e2e: %s %s: %s\n", l.Case, l.Pair, l.Error)
			failures = append(failures, fmt.Sprintf("%s %s: %.500s", l.Case, l.Pair, l.Error))
		}
		if err := lines.Encode(l); err != nil {
			return false, err
		}
	}
	if len(chosen) > 1 { // the end of a long log is all that some readers get
		for _, failure := range failures {
			fmt.Fprintln(os.Stderr, "e2e: FAILED", failure)
		}
	}
	return len(failures) == 0, nil
}

// choose returns the jobs that the command line selects.
func choose(s settings) ([]job, error) {
	var known []string
	jobs := map[string][]job{}
	add := func(name string, more ...job) {
		if !slices.Contains(known, name) {
			known = append(known, name)
		}
		jobs[name] = append(jobs[name], more...)
	}
	for _, c := range cases {
		for _, p := range c.played(s) {
			run := func(ctx context.Context) (line, error) { return runPair(ctx, s, c, p) }
			add(c.name, job{name: c.name, pair: p.String(), demand: c.demand.with(p), run: run})
		}
	}
	standalone := standaloneCases
	if !s.sample() {
		standalone = slices.Concat(standalone, furtherCases)
	}
	if s.names != "" && !s.short {
		standalone = slices.Concat(standalone, sweeps)
	}
	for _, c := range standalone {
		run := func(ctx context.Context) (line, error) { return runStandalone(ctx, s, c) }
		add(c.name, job{name: c.name, pair: c.ends, demand: c.demand, run: run})
	}
	for _, m := range matrices {
		add(m.name, m.jobs(s)...)
	}
	names := known
	if s.names != "" {
		names = strings.Split(s.names, ",")
	}
	var chosen []job
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown case %q: choose from %s", name, strings.Join(known, ", "))
		}
		for _, j := range jobs[name] {
			if s.selects(j.pair) {
				chosen = append(chosen, j)
			}
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("no selected case has the pair %q", s.pairs)
	}
	return chosen, nil
}

// selects says whether -pair admits a pair.
func (s settings) selects(pair string) bool {
	return s.pairs == "" || slices.ContainsFunc(strings.Split(s.pairs, ","), func(pattern string) bool {
		matches, _ := path.Match(pattern, pair) // a malformed pattern matches nothing, which choose reports
		return matches
	})
}

// runPair runs a case with a pair, and judges it. The error says why the line is not ok.
func runPair(ctx context.Context, s settings, c testCase, p pair) (line, error) {
	l := line{Case: c.name, Pair: p.String()}
	network, err := lan.New("a", "b")
	if err != nil {
		return l, err
	}
	st, err := newStage(ctx, s, network, p)
	if err != nil {
		return l, err
	}
	return st.finish(l, c.run(ctx, st))
}

// finish judges the history of a stage with two ends, whose case returned err.
func (st *stage) finish(l line, err error) (line, error) {
	records, gathered := st.gather()
	l.Again = st.again()
	err = errors.Join(err, gathered, st.judge(&l, records))
	return st.conclude(l, records, err)
}

// conclude saves the logs, closes the stage and completes the line.
func (st *stage) conclude(l line, records []history.Record, err error) (line, error) {
	l.Seen, l.Path, l.Load = st.seen, st.pathLog(), load()
	if st.settings.logs != "" {
		err = errors.Join(err, st.keep(filepath.Join(st.settings.logs, l.Case+"-"+l.Pair), records))
	}
	err = errors.Join(err, st.close())
	l.OK = err == nil
	if !l.OK || st.settings.verbose {
		st.tell(os.Stderr)
	}
	return l, err
}
