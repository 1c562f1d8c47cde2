//go:build linux

// Command jobs measures the node's CPU time for a job, through the Go client and over STOMP. A job is confirmed to its
// sender, and acknowledged by its worker. Run it in bench/, after `make build`, or with
//
//	make bench BENCH=jobs
package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hyroute/hyroute/bench/internal/cputime"
	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/bench/internal/stats"
)

// settleTime lets the delayed acknowledgements of a turn count in that turn.
const settleTime = 300 * time.Millisecond

var (
	other  = flag.String("other", "", "a built `checkout` whose node and client are measured too")
	rounds = flag.Int("rounds", 7, "turns of each subject")
	size   = flag.Int("size", 200, "`bytes` of a job")
)

// A subject is a node with a sender and a worker.
type subject struct {
	name string
	node *servers.Server
	run  func(count, inFlight int) error
}

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "jobs:", err)
		os.Exit(1)
	}
}

func run() error {
	type setup struct {
		name, checkout string
		connect        func(checkout string, node *servers.Server) (run func(int, int) error, end func(), err error)
	}
	setups := []setup{{"Go client", "..", connectGo}, {"STOMP", "..", connectSTOMP}}
	if *other != "" {
		setups = append(setups, setup{"Other checkout", *other, connectGo})
	}
	var subjects []subject
	header, rule := "| The node's CPU for a job, µs |", "|---|"
	for i, s := range setups {
		node, err := servers.Hyroute(filepath.Join(s.checkout, "bin/hyroute"), "")
		if err != nil {
			return err
		}
		defer node.Close()
		run, end, err := s.connect(s.checkout, node)
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		defer end()
		subjects = append(subjects, subject{s.name, node, run})
		header, rule = header+" "+s.name+" |", rule+"---|"
		if i > 0 {
			header, rule = header+" Go client over that |", rule+"---|"
		}
	}
	fmt.Printf("%s\n%s\n", header, rule)
	if err := printRow("A lone job", subjects, 2048, 1); err != nil {
		return err
	}
	return printRow("64 in flight", subjects, 16384, 64)
}

// printRow prints medians. The subjects take turns, after one round to warm up.
func printRow(name string, subjects []subject, count, inFlight int) error {
	costs := make([][]float64, len(subjects))
	for round := range *rounds + 1 {
		for turn := range subjects {
			i := (round + turn) % len(subjects)
			cost, err := subjects[i].measure(count, inFlight)
			if err != nil {
				return fmt.Errorf("%s: %w", subjects[i].name, err)
			}
			if round > 0 {
				costs[i] = append(costs[i], cost)
			}
		}
	}
	fmt.Printf("| %s | %.0f |", name, stats.Median(costs[0]))
	for _, theirs := range costs[1:] {
		var ratios []float64
		for round, cost := range theirs {
			ratios = append(ratios, costs[0][round]/cost)
		}
		fmt.Printf(" %.0f | %.2f (%.2f to %.2f) |",
			stats.Median(theirs), stats.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	}
	fmt.Println()
	return nil
}

// measure returns the node's µs of CPU for one job.
func (s subject) measure(count, inFlight int) (float64, error) {
	before, err := cputime.Of(s.node.PID())
	if err != nil {
		return 0, err
	}
	if err := s.run(count, inFlight); err != nil {
		return 0, err
	}
	time.Sleep(settleTime)
	after, err := cputime.Of(s.node.PID())
	return float64((after - before).Microseconds()) / float64(count), err
}
