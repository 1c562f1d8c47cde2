//go:build linux

// Command spread measures what further nodes add for the subscribers of topics. It checks every delivery, and prints
// Markdown tables. It needs Linux, and a limit on open files above the number of clients. All servers run on loopback.
//
//	make -C .. bin/hyroute bin/nats-server bin/centrifugo needs-redis
//	go run ./spread [-centrifugo ../bin/centrifugo] [-other BINARY] [-parts fanout,admitted,idle,outage,cluster-outage]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"
)

const allParts = "fanout,admitted,idle,outage,cluster-outage"

var (
	partNames      = flag.String("parts", allParts, "comma-separated `parts` to run")
	hyroutePath    = flag.String("hyroute", "../bin/hyroute", "the hyroute `binary` to measure")
	otherPath      = flag.String("other", "", "a second hyroute `binary`, such as an earlier release; not for outages")
	centrifugoPath = flag.String("centrifugo", "", "the Centrifugo `binary`; without it, that server is left out")
	natsPath       = flag.String("nats", "../bin/nats-server", "the `binary` of the NATS server that nodes share")
	messageSize    = flag.Int("bytes", 200, "the size of a message")
	rounds         = flag.Int("rounds", 1, "fanout, idle: how often each subject is started and measured")
	settleTime     = flag.Duration("settle", 12*time.Second, "fanout, idle: the wait until new clients get heartbeats")
	measuredTime   = flag.Duration("time", 25*time.Second, "fanout, idle: how long idling and traffic each last")
	patience       = flag.Duration("patience", 2*time.Minute, "the longest wait for an arrival, a send or deliveries")
)

var parts = map[string]func(context.Context) error{
	"fanout":         fanout,
	"admitted":       admitted,
	"idle":           idle,
	"outage":         func(ctx context.Context) error { return outage(ctx, 1) },
	"cluster-outage": func(ctx context.Context) error { return outage(ctx, members) },
}

const clientsMemory = 12 << 30

func main() {
	flag.Parse()
	// Real clients share no garbage collector. This one would stall all of them, so it runs between the measurements.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(clientsMemory)
	err := run(context.Background(), strings.Split(*partNames, ","))
	if err != nil {
		fmt.Fprintln(os.Stderr, "spread:", err)
		os.Exit(1)
	}
}

// run goes on after a part has failed, so that a long run still gives the other tables.
func run(ctx context.Context, names []string) error {
	err := checkFlags(names)
	if err != nil {
		return err
	}
	for _, name := range names {
		failure := parts[name](ctx)
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
		}
	}
	return err
}

func checkFlags(names []string) error {
	for _, name := range names {
		if parts[name] == nil {
			return fmt.Errorf("unknown part %q; expected one of %s", name, allParts)
		}
	}
	switch {
	case flag.NArg() > 0:
		return fmt.Errorf("unexpected argument %q; -parts chooses the parts", flag.Arg(0))
	case min(*rounds, *messageSize, *fanoutClients, *offered, *idleClients, *outageClients) < 1:
		return errors.New("-rounds, -bytes and all numbers of clients must be positive")
	case min(*fanoutRate, *outageRate) <= 0:
		return errors.New("-fanout-rate and -outage-rate must be positive")
	case min(*measuredTime, *patience, *outageTime, *outageMargin) <= 0:
		return errors.New("-time, -patience, -outage-time and -outage-margin must be positive")
	case *fanoutNodes < 2 || *smallTopics < 0:
		return errors.New("-fanout-nodes must be at least 2, and -fanout-topics at least 0")
	}
	return nil
}

// progress keeps standard output for the tables.
func progress(format string, values ...any) { fmt.Fprintf(os.Stderr, format+"\n", values...) }
