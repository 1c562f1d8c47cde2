//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/chromium"
)

// otherBuild, after a subject's name, takes hyroute from the checkout that -other names.
const otherBuild = "@other"

// A contest measures subjects in short turns, so that a change in the machine's speed meets all of them. The first is
// compared with each of the others.
type contest struct {
	name      string
	subjects  []string
	workloads []string
}

var (
	awaited = []string{"send", "request"}
	bursts  = []string{"200", "1024", "16384"}
	all     = slices.Concat([]string{"trip"}, awaited, bursts)

	tripAndBursts = append([]string{"trip"}, bursts...)

	peerContests = []contest{
		{"relay", []string{"hyroute-relay", "hyroute-relay-off", "ws", "nats", "socketio-ws"}, tripAndBursts},
		{"direct", []string{"hyroute-direct", "dc", "peerjs", "trystero"}, tripAndBursts},
		{"nodejs", []string{"hyroute-nodejs", "hyroute-nodejs-off", "socketio-nodejs"}, awaited},
		{"go", []string{"hyroute-go", "hyroute-go-off", "nats-go"}, awaited},
	}
	buildContests = []contest{
		{"relay", []string{"hyroute-relay", "hyroute-relay" + otherBuild}, all},
		{"direct", []string{"hyroute-direct", "hyroute-direct" + otherBuild}, all},
		{"nodejs", []string{"hyroute-nodejs", "hyroute-nodejs" + otherBuild}, all[:4]},
		{"go", []string{"hyroute-go", "hyroute-go" + otherBuild}, all[:4]},
	}
)

// pickContests reads -compare, and narrows the contests by -subjects and -workloads.
func (s settings) pickContests() (picked []contest, err error) {
	contests := peerContests
	if s.other != "" {
		contests = buildContests
	}
	for name := range strings.SplitSeq(s.compare, ",") {
		found := slices.DeleteFunc(slices.Clone(contests), func(c contest) bool {
			return name != "all" && c.name != name
		})
		if len(found) == 0 {
			return nil, fmt.Errorf("cannot compare %q: choose all, relay, direct, nodejs or go", name)
		}
		picked = append(picked, found...)
	}
	for i := range picked {
		c := &picked[i]
		c.subjects = append(c.subjects[:1:1], narrow(c.subjects[1:], s.subjects)...)
		if c.workloads = narrow(c.workloads, s.workloads); len(c.workloads) == 0 || len(c.subjects) < 2 {
			return nil, fmt.Errorf("-subjects and -workloads leave nothing of %s to compare", c.name)
		}
	}
	return picked, nil
}

func narrow(names []string, list string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return list != "" && !slices.Contains(strings.Split(list, ","), name)
	})
}

// compare runs the contests and prints their table.
func compare(ctx context.Context, s settings, out io.Writer) error {
	contests, err := s.pickContests()
	if err == nil {
		err = settle()
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%s\n\n", about())
	printComparisonHead(out)
	var slower []string
	for _, c := range contests {
		rounds := make([]map[string][]sample, s.rounds)
		for i := range rounds {
			fmt.Fprintf(os.Stderr, "%s: round %d of %d\n", c.name, i+1, s.rounds)
			if rounds[i], err = c.round(ctx, s, i); err != nil {
				return fmt.Errorf("%s: %w", c.name, err)
			}
		}
		slower = append(slower, c.print(out, rounds)...)
	}
	if s.other != "" && len(slower) > 0 {
		return fmt.Errorf("more than 5%% slower than %s: %s", s.other, strings.Join(slower, "; "))
	}
	return nil
}

// round starts every subject anew, since one process can be lastingly faster than its twin. It returns each workload's
// sample for each subject.
func (c contest) round(ctx context.Context, s settings, number int) (samples map[string][]sample, err error) {
	ctx, stop := context.WithTimeout(ctx, 10*time.Minute)
	defer stop()
	order, contestants := make([]int, len(c.subjects)), make([]*contestant, len(c.subjects))
	for i := range order {
		order[i] = (i + number) % len(order)
	}
	for _, i := range order {
		contestants[i] = &contestant{}
		defer func() { err = errors.Join(err, contestants[i].close(ctx)) }()
		if err := contestants[i].start(ctx, s, c.subjects[i], number*len(order)+i); err != nil {
			return nil, fmt.Errorf("%s: %w", c.subjects[i], err)
		}
	}
	samples = map[string][]sample{}
	warm := s.warm * 4 / 3 // engines compile in the background during the first few thousand messages
	for _, name := range c.workloads {
		turns := make([][]sample, len(order))
		for turn := range 1 + s.turns {
			length := s.turn
			if turn == 0 {
				length, warm = warm, s.warm/3
			}
			for _, i := range order {
				one, err := workloads[name].run(ctx, contestants[i].pair, length)
				if err != nil {
					return nil, fmt.Errorf("%s of %s: %w", name, c.subjects[i], err)
				}
				turns[i] = append(turns[i], one)
			}
			slices.Reverse(order)
		}
		for _, measured := range turns {
			samples[name] = append(samples[name], typical(measured[1:]))
		}
	}
	return samples, nil
}

// A contestant is an open pair with a browser and a site of its own, so that its CPU time is its own too.
type contestant struct {
	bench *bench
	pair  *pair
}

func (c *contestant) start(ctx context.Context, s settings, name string, number int) (err error) {
	name, other := strings.CutSuffix(name, otherBuild)
	if other {
		s, err = s.ofOther()
		if err != nil {
			return err
		}
	}
	who, err := pickSubjects(name)
	if err == nil {
		err = s.ready(who, nil)
	}
	if err != nil {
		return err
	}
	c.bench = &bench{settings: s}
	c.bench.last.Store(int64(number))
	if who[0].inPages() {
		program, err := chromium.Find()
		if err == nil {
			c.bench.site, err = newSite(s)
		}
		if err == nil {
			c.bench.browser, err = chromium.Start(exec.CommandContext(ctx, program))
		}
		if err != nil {
			return err
		}
	}
	if c.pair, err = c.bench.newPair(ctx, who[0]); err != nil {
		return err
	}
	return c.pair.open(ctx)
}

func (c *contestant) close(ctx context.Context) (err error) {
	if c.pair != nil {
		err = c.pair.close(context.WithoutCancel(ctx))
	}
	if c.bench != nil && c.bench.browser != nil {
		err = errors.Join(err, c.bench.browser.Close())
	}
	if c.bench != nil && c.bench.site != nil {
		err = errors.Join(err, c.bench.site.close())
	}
	return err
}
