//go:build linux

// Command e2e runs the main job as a user would meet it: real browsers and native peers, each in a network namespace of
// its own, a real Message Node, real data channels, and faults on the real packets between them.
//
// It prints one JSON line a case and pair, and nothing else, on standard output; what it has to say to a person goes to
// standard error. It exits with 1 if any line is not ok. README.md beside it says what the cases are and how they are
// judged.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"iter"
	"os"
	"os/signal"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/e2e/lan"
	"github.com/hyroute/hyroute/scenarios/history"
)

// settings are what the command line says.
type settings struct {
	hyroute, peer, web string // paths
	workerd            string // a folder where npm installed it
	names              string // of cases, comma between; empty: all
	pairs              string // of pairs, likewise
	short              bool
	logs               string
	trace              bool
	cell               bool // this process runs one cell of a matrix for another
	verbose            bool
}

// sample says whether this is the short run of every case, with a few pairs of each.
func (s settings) sample() bool { return s.short && s.names == "" && s.pairs == "" }

func main() {
	var s settings
	flag.StringVar(&s.hyroute, "hyroute", "bin/hyroute", "path of the hyroute binary")
	flag.StringVar(&s.peer, "peer", "bin/peer", "path of the native test peer")
	flag.StringVar(&s.web, "web", "web/dist", "the built web package")
	flag.StringVar(&s.workerd, "workerd", "e2e/workerd", "where npm installed workerd")
	flag.StringVar(&s.names, "case", "", "only these cases (comma-separated)")
	flag.StringVar(&s.pairs, "pair", "", "only these pairs (comma-separated); * matches any text")
	flag.BoolVar(&s.short, "short", false, "send fewer messages; without -case and -pair, also run fewer pairs")
	flag.StringVar(&s.logs, "logs", "", "keep histories and logs in this folder")
	flag.BoolVar(&s.trace, "trace", false, "also save the trace of both cores (with -logs)")
	flag.BoolVar(&s.verbose, "v", false, "print logs on standard error")
	flag.BoolVar(&s.cell, "cell", false, "internal: run one cell of a matrix in this process")
	flag.Parse()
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

// errSeeAbove stands for the error of a case that ran in another process, which has printed it.
var errSeeAbove = errors.New("see above")

// runInside runs the cases that were asked for, and says whether all were ok.
func runInside(ctx context.Context, s settings) (bool, error) {
	chosen, err := choose(s)
	if err != nil {
		return false, err
	}
	if err := lan.Settle(); err != nil {
		return false, err
	}
	network := new(lan.LAN)
	if !s.cell { // a cell makes its own network
		if network, err = lan.New("a", "b"); err != nil {
			return false, err
		}
	}
	if s.logs != "" {
		if err := os.MkdirAll(s.logs, 0o777); err != nil {
			return false, err
		}
	}
	var failures []string
	lines := json.NewEncoder(os.Stdout)
	for j := range inTurn(ctx, network, chosen) {
		l, err := j.line, j.err
		if ctx.Err() != nil {
			return false, errors.New("interrupted")
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "e2e: %s %s: %v\n", l.Case, l.Pair, err)
		}
		if !l.OK {
			failures = append(failures, fmt.Sprintf("%s %s: %.500v", l.Case, l.Pair, cmp.Or(err, errSeeAbove)))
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

// job produces one line of output.
type job struct {
	name, pair string
	run        func(context.Context, *lan.LAN) (line, error)
	// slots is shared by jobs that may run side by side, as many as it has room for. Without it a job runs alone.
	slots chan struct{}
	// background jobs do not hold up the jobs after them.
	background bool
}

// outcome is the result of a job.
type outcome struct {
	line line
	err  error
}

// inTurn runs the jobs and yields their outcomes in order, those of the background last.
func inTurn(ctx context.Context, network *lan.LAN, jobs []job) iter.Seq[outcome] {
	return func(yield func(outcome) bool) {
		var background []chan outcome
		for len(jobs) > 0 {
			n, slots := 1, jobs[0].slots
			for slots != nil && n < len(jobs) && jobs[n].slots == slots {
				n++
			}
			due := startAll(ctx, network, jobs[:n], cmp.Or(slots, make(chan struct{}, 1)))
			if jobs[0].background {
				background, due = append(background, due...), nil
			}
			if jobs = jobs[n:]; len(jobs) == 0 {
				due = append(due, background...)
			}
			for _, done := range due {
				if !yield(<-done) {
					return
				}
			}
		}
	}
}

// startAll starts each job as soon as there is a free slot.
func startAll(ctx context.Context, network *lan.LAN, jobs []job, slots chan struct{}) []chan outcome {
	done := make([]chan outcome, len(jobs))
	for i := range done {
		done[i] = make(chan outcome, 1)
	}
	go func() {
		for i, j := range jobs {
			slots <- struct{}{}
			go func() {
				begun := time.Now()
				l, err := j.run(ctx, network)
				l.Seconds = int(time.Since(begun).Seconds())
				done[i] <- outcome{l, err}
				<-slots
			}()
		}
	}()
	return done
}

// choose returns the jobs that the command line selects.
func choose(s settings) ([]job, error) {
	var known []string
	jobs := map[string][]job{}
	for _, c := range cases {
		known = append(known, c.name)
		for _, p := range c.played(s) {
			run := func(ctx context.Context, network *lan.LAN) (line, error) { return runPair(ctx, s, network, c, p) }
			jobs[c.name] = append(jobs[c.name], job{name: c.name, pair: p.String(), run: run})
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
		if !slices.Contains(known, c.name) {
			known = append(known, c.name)
		}
		run := func(ctx context.Context, network *lan.LAN) (line, error) { return runStandalone(ctx, s, network, c) }
		jobs[c.name] = append(jobs[c.name], job{name: c.name, pair: c.ends, run: run})
	}
	for _, m := range matrices {
		known = append(known, m.name)
		jobs[m.name] = m.jobs(s)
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
	if s.sample() {
		chosen = runBeside(overlapWaiting(chosen), "slow-link", "roam")
	}
	return chosen, nil
}

// waiting are the cases whose native pairs need little processor time.
var waiting = []string{
	"no-udp", "saturated", "kubernetes", "udp", "loss", "large-lost", "two-domains", "reconnects", "wait-in-vain",
}

// overlapWaiting runs the native pairs of those cases in the background, one at a time. They begin after main-job and
// first-message, whose limits are a few round trips.
func overlapWaiting(jobs []job) []job {
	slots := make(chan struct{}, 1)
	var moved []job
	for _, name := range waiting {
		i := slices.IndexFunc(jobs, func(j job) bool { return j.name == name && strings.HasPrefix(j.pair, "native") })
		j := jobs[i]
		if j.slots == nil {
			j.run = func(ctx context.Context, _ *lan.LAN) (line, error) {
				return runElsewhere(ctx, line{Case: j.name, Pair: j.pair}, false)
			}
		}
		j.slots, j.background = slots, true
		jobs, moved = slices.Delete(jobs, i, i+1), append(moved, j)
	}
	return slices.Insert(jobs, slices.IndexFunc(jobs, func(j job) bool { return j.name == "send-before-load" }), moved...)
}

// runBeside lets the cells of one matrix use the free slots of another, which mostly waits.
func runBeside(jobs []job, guest, host string) []job {
	var guests, others []job
	for _, j := range jobs {
		if j.name == guest {
			guests = append(guests, j)
		} else {
			others = append(others, j)
		}
	}
	first := slices.IndexFunc(others, func(j job) bool { return j.name == host })
	for i := range guests {
		guests[i].slots = others[first].slots
	}
	return slices.Insert(others, first, guests...)
}

// selects says whether -pair admits a pair.
func (s settings) selects(pair string) bool {
	return s.pairs == "" || slices.ContainsFunc(strings.Split(s.pairs, ","), func(pattern string) bool {
		matches, _ := path.Match(pattern, pair) // a malformed pattern matches nothing, which choose reports
		return matches
	})
}

// runPair runs a case with a pair, and judges it. The error says why the line is not ok.
func runPair(ctx context.Context, s settings, network *lan.LAN, c testCase, p pair) (line, error) {
	l := line{Case: c.name, Pair: p.String()}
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
