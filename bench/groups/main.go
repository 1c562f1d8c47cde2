// Command groups measures the rate of one message group beside a large backlog of a stuck one, over its rate alone. One
// durable node has both queues, which take turns, and each ratio is the median of those within a round. It needs Linux.
//
//	go run ./groups [-stuck 100000] [-memory 64]
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"

	"github.com/hyroute/hyroute/bench/internal/stats"
)

var (
	binaryPath = flag.String("hyroute", "../bin/hyroute", "the hyroute `binary` to measure")
	rounds     = flag.Int("rounds", 7, "turns of each queue")
	stuck      = flag.Int("stuck", 100_000, "messages of the stuck group, at the consumer and again at the webhook")
	messages   = flag.Int("messages", 5000, "messages of the other group in a turn")
	size       = flag.Int("size", 1024, "`bytes` of a message")
	memory     = flag.Int("memory", 64, "the node's memory budget in `MiB`")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "groups:", err)
		os.Exit(1)
	}
}

func run() error {
	if min(*rounds, *stuck, *messages, *size, *memory) < 1 {
		return errors.New("-rounds, -stuck, -messages, -size and -memory must be positive")
	}
	n := newNode()
	defer n.close()
	if err := n.start(); err != nil {
		return err
	}
	for _, queue := range []string{consumerStuck, webhookStuck} {
		if err := n.send(queue, stuckGroup, *stuck); err != nil {
			return err
		}
	}
	fmt.Println("| | Baseline | Measured | Ratio (lowest, highest) |\n|---|---|---|---|")
	for _, row := range [][3]string{
		{"Go consumer: beside the stuck group, over alone", consumerAlone, consumerStuck},
		{"Webhook: beside the stuck group, over alone", webhookAlone, webhookStuck},
		{"Go consumer, one group: concurrency 8, over 1", consumerSerial, consumerAlone},
	} {
		if err := compare(n, row[0], row[1], row[2]); err != nil {
			return err
		}
	}
	rss, err := n.PeakRSS()
	used := n.peakUsed.Load()
	fmt.Printf("\nThe node used at most %.1f MiB of its budget of %d MiB. Its peak RSS was %d MiB.\n",
		float64(used)/(1<<20), *memory, rss>>20)
	if err == nil && (used == 0 || used > int64(*memory)<<20) {
		err = errors.New("the node exceeded its memory budget, or did not report its use")
	}
	return err
}

func compare(n *node, name string, queues ...string) error {
	var rates [2][]float64
	var ratios []float64
	for round := range *rounds + 1 {
		var rate [2]float64
		for _, i := range []int{round % 2, 1 - round%2} {
			var err error
			if rate[i], err = n.takeTurn(queues[i]); err != nil {
				return err
			}
		}
		if round > 0 { // the first one warms up
			rates[0], rates[1] = append(rates[0], rate[0]), append(rates[1], rate[1])
			ratios = append(ratios, rate[1]/rate[0])
		}
	}
	fmt.Printf("| %s | %.0f/s | %.0f/s | %.2f (%.2f, %.2f) |\n", name,
		stats.Median(rates[0]), stats.Median(rates[1]), stats.Median(ratios), slices.Min(ratios), slices.Max(ratios))
	return nil
}
