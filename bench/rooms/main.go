// Command rooms measures what a room of native members costs the node as it grows, and checks every delivery. It
// needs Linux. All servers run on loopback.
//
//	go install github.com/centrifugal/centrifugo/v6@v6.9.1
//	go run ./rooms [-parts joining,delivery,kill] [-members 250,1000] [-centrifugo "$(go env GOPATH)/bin/centrifugo"]
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/bench/internal/stats"
)

var (
	hyroutePath    = flag.String("hyroute", "../bin/hyroute", "the hyroute `binary` to measure")
	otherBuild     = flag.String("against", "", "a second hyroute `binary`, with which the part delivery compares")
	centrifugoPath = flag.String("centrifugo", "", "the Centrifugo `binary`; without it, that server is left out")
	partNames      = flag.String("parts", "joining,delivery,kill", "comma-separated `parts` to run")
	memberCounts   = flag.String("members", "250,1000", "comma-separated room `sizes`")
	rounds         = flag.Int("rounds", 3, "turns of each room size in joining, and of each server in delivery")
	scale          = flag.Float64("scale", 1, "multiply the deliveries by this, for a quick trial")
)

var parts = map[string]func(sizes []int) error{"joining": joining, "delivery": delivery, "kill": kill}

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "rooms:", err)
		os.Exit(1)
	}
}

func run() error {
	if *rounds < 1 || *scale <= 0 {
		return errors.New("-rounds and -scale must be positive")
	}
	var sizes []int
	for text := range strings.SplitSeq(*memberCounts, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 2 {
			return fmt.Errorf("-members needs numbers from 2, got %q", text)
		}
		sizes = append(sizes, size)
	}
	names := strings.Split(*partNames, ",")
	for _, name := range names {
		if parts[name] == nil {
			known := strings.Join(slices.Sorted(maps.Keys(parts)), ", ")
			return fmt.Errorf("unknown part %q: choose from %s", name, known)
		}
	}
	for _, name := range names {
		if err := parts[name](sizes); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// printHead prints the head of a Markdown table.
func printHead(columns ...string) {
	fmt.Printf("\n| %s |\n|%s\n", strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
}

// inTurns returns the indexes of n subjects. Every second round has them reversed, so that drift affects all alike.
func inTurns(round, n int) []int {
	order := make([]int, n)
	for i := range order {
		order[i] = i
	}
	if round%2 == 1 {
		slices.Reverse(order)
	}
	return order
}

// formatRatio returns the median, lowest and highest of the ratios within each round.
func formatRatio(values, base []float64) string {
	ratios := make([]float64, len(values))
	for round := range values {
		ratios[round] = values[round] / base[round]
	}
	return fmt.Sprintf("%.2f (%.2f, %.2f)", stats.Median(ratios), slices.Min(ratios), slices.Max(ratios))
}
