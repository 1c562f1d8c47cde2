// Command node measures how a node scales, beside Mosquitto and nats-server, and how it keeps to its memory budget.
// It needs Linux. All servers run on loopback.
//
//	go run ./node [-parts wildcards,idle,restart,memory,cluster] [-scale 0.1]
//	go run ./node -parts logs,log-restart,log-opening
//	go run ./node -parts log-history,log-appending -centrifugo BINARY -earlier BINARY
package main

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

var (
	binary = flag.String("hyroute", "../bin/hyroute", "the hyroute `binary` to measure")
	scale  = flag.Float64("scale", 1, "multiply clients, subscriptions and offered bytes by this, for a quick trial")
	only   = flag.String("only", "", "measure only the rows whose name contains this `text`")
)

var parts = map[string]func() error{
	"wildcards": wildcards, "idle": idle, "restart": restart, "memory": memory, "cluster": cluster,
	"logs": manyLogs, "log-restart": logRestart, "log-opening": logOpening,
	"log-history": logHistory, "log-appending": logAppending,
}

func main() {
	names := flag.String("parts", "wildcards,idle,restart,memory,cluster", "comma-separated `parts` to run")
	natsConfig := flag.String("serve-nats", "", "run nats-server with this configuration `file` (used internally)")
	flag.Parse()
	var err error
	if *natsConfig != "" {
		err = serveNATS(*natsConfig)
	} else {
		err = run(strings.Split(*names, ","))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "node:", err)
		os.Exit(1)
	}
}

func run(names []string) (err error) {
	for _, name := range names {
		if parts[name] == nil {
			return fmt.Errorf("unknown part %q: choose from %s", name, strings.Join(slices.Sorted(maps.Keys(parts)), ", "))
		}
	}
	for _, name := range names {
		if failed := parts[name](); failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failed))
		}
	}
	return err
}

func scaled(n int) int { return max(1, int(float64(n)**scale)) }

func selected(name string) bool { return strings.Contains(name, *only) }

// printTable prints the title and head of a Markdown table.
func printTable(title string, columns ...string) {
	fmt.Printf("\n%s\n\n| %s |\n|%s\n", title, strings.Join(columns, " | "), strings.Repeat("---|", len(columns)))
}

// inParallel calls do for 0 to n-1 on a number of workers, and stops at the first error.
func inParallel(n, workers int, do func(i int) error) error {
	var next atomic.Int64
	var first atomic.Pointer[error]
	var group sync.WaitGroup
	for range workers {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < n && first.Load() == nil; i = int(next.Add(1)) - 1 {
				if err := do(i); err != nil {
					first.CompareAndSwap(nil, &err)
				}
			}
		})
	}
	group.Wait()
	if err := first.Load(); err != nil {
		return *err
	}
	return nil
}
