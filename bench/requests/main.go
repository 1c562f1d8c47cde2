//go:build linux

// Command requests measures what a request costs when many clients each ask one backend now and then, beside Socket.IO
// and NATS. All servers run on loopback. Run it in bench/, after `make build` and `npm ci`, or with
//
//	make bench BENCH=requests
//
// The command starts itself again for each subject's clients, Go backend and NATS server, so that each has a process
// whose CPU time can be read.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

var (
	subjectNames = flag.String("subjects", strings.Join(allNames(), ","), "comma-separated `subjects`")
	clientCount  = flag.Int("clients", 1000, "clients of each subject")
	period       = flag.Duration("period", 1500*time.Millisecond, "the mean time between the requests of a client")
	rounds       = flag.Int("rounds", 5, "turns of each subject")
	turnLength   = flag.Duration("turn", 4*time.Second, "the length of a turn")
	firstGap     = flag.Duration("first", 10*time.Millisecond, "the time between the first requests of two clients")
	profiles     = flag.String("profiles", "", "a `folder` for a CPU profile of each backend during the rounds")
	hyroutePath  = flag.String("hyroute", "../bin/hyroute", "the `binary` of the node")
	stores       = flag.Bool("stores", false, "compare Node.js backends with and without a file store instead")
	pause        = flag.Duration("pause", 0, "with -stores, the time between an answer and the next request")
	unawaited    = flag.Bool("unawaited", false, "the Node.js backend's listener does not wait for its reply's delivery")
	otherPath    = flag.String("other", "", "with -stores, a built `checkout` whose package is measured too")
	role         = flag.String("role", "", "used by the command for its own child processes")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "requests:", err)
		os.Exit(1)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *role != "" {
		return playRole(ctx, *role, flag.Args())
	}
	if *clientCount < 1 || *rounds < 1 || *period <= 0 || *firstGap < 0 || *turnLength < *period {
		return errors.New("-clients, -rounds and -period must be positive, and -turn at least as long as -period")
	}
	if *stores {
		return compareStores(ctx)
	}
	if *otherPath != "" || *pause != 0 {
		return errors.New("-other and -pause need -stores")
	}
	subjects, err := chooseSubjects(strings.Split(*subjectNames, ","))
	if err != nil {
		return err
	}
	for _, s := range subjects {
		defer s.close()
		fmt.Fprintln(os.Stderr, "starting", s.name)
		if err := s.start(ctx, *clientCount); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if err := s.takeWarmUpTurn(ctx); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	if err := measure(ctx, subjects); err != nil {
		return err
	}
	printCosts(subjects)
	printRatios(subjects)
	printQueueRatios(subjects)
	printFailures(subjects)
	return nil
}

// measure gives each subject its turns. Every second round has them reversed, so that drift affects all alike.
func measure(ctx context.Context, subjects []*subject) error {
	order := slices.Clone(subjects)
	forEach := func(do func(*subject, context.Context) error) error {
		for _, s := range order {
			if err := do(s, ctx); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		return nil
	}
	if err := forEach((*subject).startProfile); err != nil {
		return err
	}
	for round := range *rounds {
		fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, *rounds)
		if err := forEach((*subject).takeTurn); err != nil {
			return err
		}
		slices.Reverse(order)
	}
	return forEach((*subject).endProfile)
}
