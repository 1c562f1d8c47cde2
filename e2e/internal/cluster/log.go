//go:build linux

package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/history"
)

// An event is something whose gaps are measured.
type event string

const (
	relayed       event = "relay"
	confirmations event = "queue confirmations"
	deliveries    event = "queue deliveries"
	broadcasts    event = "broadcasts"
	appends       event = "appends"
)

type flow struct {
	kind event
	name string
}

// A Log keeps what the clients saw.
type Log struct {
	began time.Time

	mu        sync.Mutex
	records   []history.Record
	last      map[flow]time.Time
	gaps      map[event]time.Duration
	confirmed []string
	delivered map[string]bool
	counts    QueueCounts
}

// QueueCounts summarise the queue messages.
type QueueCounts struct {
	Confirmed       int `json:"confirmed"`
	Refused         int `json:"refused"`
	Lost            int `json:"lost"` // confirmed, and not consumed so far
	Redelivered     int `json:"redelivered"`
	UnmarkedRepeats int `json:"unmarkedRepeats"`
}

// NewLog returns an empty Log.
func NewLog(began time.Time) *Log {
	return &Log{began: began, last: map[flow]time.Time{}, gaps: map[event]time.Duration{}, delivered: map[string]bool{}}
}

func (l *Log) expect(kind event, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.last[flow{kind, name}] = time.Now()
}

func (l *Log) progress(f flow) {
	l.gaps[f.kind], l.last[f] = max(l.gaps[f.kind], time.Since(l.last[f])), time.Now()
}

func (l *Log) passed(kind event, name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.progress(flow{kind, name})
}

func (l *Log) record(r history.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.At = uint64(time.Since(l.began).Milliseconds())
	if l.records = append(l.records, r); r.Kind == history.Delivered {
		l.progress(flow{relayed, r.End})
	}
}

func (l *Log) produced(queue, id string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.counts.Refused++
		return
	}
	l.confirmed = append(l.confirmed, id)
	l.progress(flow{confirmations, queue})
}

func (l *Log) consumed(queue string, d *host.Delivered) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.delivered[d.Text()]:
		l.delivered[d.Text()] = true
		l.progress(flow{deliveries, queue})
	case d.Redelivered:
		l.counts.Redelivered++
	default:
		l.counts.UnmarkedRepeats++
	}
}

func (l *Log) stalled(since time.Time) (flows []flow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for f, at := range l.last {
		if at.Before(since) {
			flows = append(flows, f)
		}
	}
	return flows
}

// TakeGaps returns the longest gap in any one flow since the last call.
func (l *Log) TakeGaps() (relay, queue time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer clear(l.gaps)
	return l.gaps[relayed], max(l.gaps[confirmations], l.gaps[deliveries])
}

// Gaps returns the longest gap so far in any one flow of each kind.
func (l *Log) Gaps() map[string]time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return map[string]time.Duration{
		"messages": l.gaps[relayed], "queues": max(l.gaps[confirmations], l.gaps[deliveries]),
		"rooms": l.gaps[broadcasts], "appends": l.gaps[appends],
	}
}

// Records returns the history of the relayed messages.
func (l *Log) Records() []history.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.records)
}

// Queues returns the counts so far.
func (l *Log) Queues() QueueCounts {
	l.mu.Lock()
	defer l.mu.Unlock()
	counts := l.counts
	for _, id := range l.confirmed {
		if counts.Confirmed++; !l.delivered[id] {
			counts.Lost++
		}
	}
	return counts
}
