//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

// firstRequestsAtOnce keeps first requests from expiring at a backend that writes its whole state for each.
const firstRequestsAtOnce = 64

// A storeSubject is a Node.js backend in the comparison of stores.
type storeSubject struct {
	*subject
	plain   *storeSubject  // the same package without a store
	turnsOf map[int][]turn // by the number of clients that ask
}

func storeSubjects() []*storeSubject {
	var subjects []*storeSubject
	add := func(s setup, plain *storeSubject) *storeSubject {
		s.protocol = viaHyroute
		added := &storeSubject{subject: &subject{setup: s}, plain: plain, turnsOf: map[int][]turn{}}
		subjects = append(subjects, added)
		return added
	}
	plain := add(setup{name: "no-store"}, nil)
	add(setup{name: "store", store: true}, plain)
	add(setup{name: "store-pending", store: true, pending: 1000}, plain)
	if *otherPath != "" {
		otherPlain := add(setup{name: "other-no-store", other: true}, nil)
		add(setup{name: "other-store", store: true, other: true}, otherPlain)
	}
	return subjects
}

// compareStores measures what a file store adds to a request, when all clients ask in turn and when only one does.
func compareStores(ctx context.Context) error {
	if *subjectNames != flag.Lookup("subjects").DefValue {
		return errors.New("-stores has its own subjects, so leave out -subjects")
	}
	subjects := storeSubjects()
	askers := slices.Compact([]int{*clientCount, 1})
	order := slices.Clone(subjects)
	forEach := func(do func(*storeSubject) error) error {
		for _, s := range order {
			if err := do(s); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
		return nil
	}
	for _, s := range subjects {
		defer s.close()
	}
	if err := forEach(func(s *storeSubject) error { return s.prepare(ctx) }); err != nil {
		return err
	}
	for round := range *rounds {
		fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, *rounds)
		for _, clients := range askers {
			if err := forEach(func(s *storeSubject) error { return s.takeTurn(ctx, clients) }); err != nil {
				return err
			}
		}
		slices.Reverse(order)
	}
	printStoreCosts(subjects, askers)
	return forEach(func(s *storeSubject) error { return s.endProfile(ctx) })
}

func (s *storeSubject) prepare(ctx context.Context) error {
	fmt.Fprintln(os.Stderr, "starting", s.name)
	if err := s.start(ctx, firstRequestsAtOnce); err != nil {
		return err
	}
	if len(s.firstContact.Failures) > 0 {
		return fmt.Errorf("first requests failed: %v", s.firstContact.Failures)
	}
	if _, err := s.measure(ctx, "askInTurn", sequence{Length: 2 * *turnLength, Clients: *clientCount}); err != nil {
		return err
	}
	return s.startProfile(ctx)
}

func (s *storeSubject) takeTurn(ctx context.Context, clients int) error {
	t, err := s.measure(ctx, "askInTurn", sequence{Length: *turnLength, Pause: *pause, Clients: clients})
	if err != nil {
		return err
	}
	if len(t.Failures) > 0 {
		return fmt.Errorf("requests failed: %v", t.Failures)
	}
	s.turnsOf[clients] = append(s.turnsOf[clients], t)
	return nil
}

func printStoreCosts(subjects []*storeSubject, askers []int) {
	fmt.Printf("%d connected clients, and one request at a time. Figures are for one request.\n", *clientCount)
	printHead("Clients that ask", "Subject", "kB to the store", "Backend, µs", "Over no store")
	for _, clients := range askers {
		for _, s := range subjects {
			turns := s.turnsOf[clients]
			stored, ratio := "", ""
			if s.plain != nil {
				plain := s.plain.turnsOf[clients]
				stored = fmt.Sprintf("%.1f", (meanWritten(turns)-meanWritten(plain))/1000)
				ratio = formatRatio(backendCPU, turns, plain)
			}
			fmt.Printf("| %d | `%s` | %s | %.0f | %s |\n", clients, s.name, stored, medianOver(turns, backendCPU), ratio)
		}
	}
	other := slices.IndexFunc(subjects, func(s *storeSubject) bool { return s.other })
	if other < 0 {
		return
	}
	printHead("Clients that ask", "Without a store: CPU time over the other checkout's")
	for _, clients := range askers {
		ratio := formatRatio(backendCPU, subjects[0].turnsOf[clients], subjects[other].turnsOf[clients])
		fmt.Printf("| %d | %s |\n", clients, ratio)
	}
}

// meanWritten returns bytes for one request. A median would leave out the rare writes of the whole state.
func meanWritten(turns []turn) float64 {
	var written, answered float64
	for _, t := range turns {
		written += float64(t.written)
		answered += float64(t.Answered)
	}
	return written / answered
}

// bytesWritten returns all that a process has written to files and sockets.
func bytesWritten(pid int) (written int64, err error) {
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(counters), "wchar:")
	_, err = fmt.Sscan(rest, &written)
	return written, err
}
