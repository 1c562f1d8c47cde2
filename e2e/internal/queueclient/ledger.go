package queueclient

import (
	"strings"
	"sync"
)

// A Ledger compares what a node confirmed with what it delivered. A message's id is the first word of its body.
type Ledger struct {
	mu      sync.Mutex
	entries map[string]entry
}

type entry struct {
	confirmed, exactlyOnce bool
	deliveries, unmarked   int
}

func (l *Ledger) update(body string, change func(*entry)) {
	id, _, _ := strings.Cut(body, " ")
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil {
		l.entries = map[string]entry{}
	}
	e := l.entries[id]
	change(&e)
	l.entries[strings.Clone(id)] = e
}

// Confirmed notes a confirmed send. With exactlyOnce, even a marked second delivery is a duplicate.
func (l *Ledger) Confirmed(body string, exactlyOnce bool) {
	l.update(body, func(e *entry) { e.confirmed, e.exactlyOnce = true, exactlyOnce })
}

// Delivered is a Handler.
func (l *Ledger) Delivered(body string, redelivered bool) {
	l.update(body, func(e *entry) {
		if e.deliveries++; !redelivered {
			e.unmarked++
		}
	})
}

// A Balance sums up a Ledger.
type Balance struct {
	Confirmed, Redelivered int
	Lost, Duplicated       []string // ids
}

// Balance judges what has been noted so far.
func (l *Ledger) Balance() (b Balance) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, e := range l.entries {
		if e.confirmed {
			b.Confirmed++
		}
		switch {
		case e.deliveries == 0:
			b.Lost = append(b.Lost, id)
		case e.unmarked > 1 || e.exactlyOnce && e.deliveries > 1:
			b.Duplicated = append(b.Duplicated, id)
		case e.deliveries > 1:
			b.Redelivered++
		}
	}
	return b
}
