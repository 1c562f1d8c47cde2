//go:build linux

package main

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// message returns the text of the nth message of a topic. The first is number 1.
func message(n int) string { return fmt.Sprintf("%-*d", *messageSize, n) }

// faults counts what subscribers must never see.
type faults struct {
	lost, repeated, reordered int // messages
	missed                    int // host.Missed events
	garbled                   int // messages that nobody has published
}

func (f *faults) add(other faults) {
	f.lost += other.lost
	f.repeated += other.repeated
	f.reordered += other.reordered
	f.missed += other.missed
	f.garbled += other.garbled
}

func (f faults) err() error {
	if f == (faults{}) {
		return nil
	}
	return fmt.Errorf("%d messages were lost, %d repeated, %d reordered and %d garbled, with %d Missed events",
		f.lost, f.repeated, f.reordered, f.garbled, f.missed)
}

// A tally records what one subscriber has received.
type tally struct {
	mu     sync.Mutex
	seen   []bool // by number, from 1 to the highest so far
	faults faults
}

func (t *tally) receive(text string) {
	digits, _, _ := strings.Cut(text, " ")
	n, _ := strconv.Atoi(digits)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case n < 1 || len(text) != max(*messageSize, len(digits)):
		t.faults.garbled++
	case n > len(t.seen):
		t.seen = append(t.seen, make([]bool, n-len(t.seen))...)
		t.seen[n-1] = true
	case t.seen[n-1]:
		t.faults.repeated++
	default:
		t.seen[n-1] = true
		t.faults.reordered++
	}
}

func (t *tally) warn() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.faults.missed++
}

// highest returns the highest number so far, or 0.
func (t *tally) highest() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.seen)
}

// result counts each of the published messages that has not arrived as lost.
func (t *tally) result(published int) faults {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.faults
	for i := range published {
		if i >= len(t.seen) || !t.seen[i] {
			f.lost++
		}
	}
	return f
}
