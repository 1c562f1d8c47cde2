// Package journaltest has a journal.Log in memory, for tests that crash a node at a chosen record.
package journaltest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// Slack is small, so that short tests compact.
const Slack = 4 << 10

// Log implements journal.Log. The zero value is empty.
type Log struct {
	Full      atomic.Bool // leaves no room for new messages
	Exhausted atomic.Bool // leaves none in the reserve either
	// BeforeRead, if set, can delay or fail each Read. Set it before Open.
	BeforeRead func() error
	// Slack replaces the constant in tests of memory. With that one every record is a segment, so the size of the
	// index depends on how often the writer happened to run.
	Slack int64

	mu      sync.Mutex
	records []record      // also the obsolete ones, for CrashAt
	trimmed uint64        // the first position that can still be read
	padded  uint64        // the first position after the last padding
	removed uint64        // the first position that is still on the disk
	paused  chan struct{} // closed to resume
}

type record struct {
	data []byte
	keep uint64
}

// Open opens a journal until the end of the test.
func (l *Log) Open(t testing.TB) *journal.Journal {
	t.Helper()
	j, err := journal.Open(t.Context(), l, cmp.Or(l.Slack, Slack), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(j.Close)
	return j
}

// Admission returns one that writes to j, for tests without a broker.
func Admission(j *journal.Journal) *journal.Admission {
	a := &journal.Admission{}
	a.Attach(j)
	return a
}

// Len counts the records ever stored.
func (l *Log) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.records)
}

// Crash returns what a crash would leave now.
func (l *Log) Crash() *Log { return l.CrashAt(l.Len()) }

// CrashAt returns what a crash after n records would have left.
func (l *Log) CrashAt(n int) *Log {
	l.mu.Lock()
	defer l.mu.Unlock()
	return &Log{Slack: l.Slack, records: slices.Clone(l.records[:n]), removed: min(l.removed, uint64(n))}
}

// Pause holds writes back.
func (l *Log) Pause() (resume func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	paused := make(chan struct{})
	l.paused = paused
	return func() { close(paused) }
}

// Replay implements journal.Log.
func (l *Log) Replay(_ context.Context, visit func(uint64, []byte) error) error {
	for i, r := range l.records {
		if position := uint64(i + 1); position >= l.records[len(l.records)-1].keep {
			if err := visit(position, r.data); err != nil {
				return err
			}
		}
	}
	return nil
}

// Read implements journal.Log.
func (l *Log) Read(_ context.Context, first, last uint64, visit func(uint64, []byte) error) error {
	if l.BeforeRead != nil {
		if err := l.BeforeRead(); err != nil {
			return err
		}
	}
	l.mu.Lock()
	records := l.records
	trimmed := l.trimmed
	l.mu.Unlock()
	if first < trimmed {
		return fmt.Errorf("%w: record %d is trimmed", journal.ErrDamaged, first)
	}
	for position := first; position <= last; position++ {
		if err := visit(position, records[position-1].data); err != nil {
			return err
		}
	}
	return nil
}

// Written returns the size of the records ever stored.
func (l *Log) Written() (size int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records {
		size += len(r.data)
	}
	return size
}

// Append implements journal.Log.
func (l *Log) Append(ctx context.Context, data []byte, keep uint64) (uint64, error) {
	l.mu.Lock()
	paused := l.paused
	l.mu.Unlock()
	if paused != nil {
		select {
		case <-paused:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	position := uint64(len(l.records) + 1)
	l.records = append(l.records, record{bytes.Clone(data), cmp.Or(keep, position)})
	return position, nil
}

// Trim implements journal.Log.
func (l *Log) Trim(context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.records) > 0 {
		l.trimmed = l.records[len(l.records)-1].keep
	}
	if l.trimmed >= l.padded {
		l.removed = max(l.removed, l.padded)
	}
	return nil
}

// Pad implements journal.Log.
func (l *Log) Pad(context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.padded = uint64(len(l.records) + 1)
	return nil
}

// Contains reports whether the disk has these bytes. As in the worst case with NATS, trimmed records stay there until a
// trim has passed a padding.
func (l *Log) Contains(data []byte) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	onDisk := l.records[max(l.removed, 1)-1:]
	return slices.ContainsFunc(onDisk, func(r record) bool { return bytes.Contains(r.data, data) })
}

// Space implements journal.Log.
func (l *Log) Space() (free, reserve int64) {
	switch {
	case l.Exhausted.Load():
		return 1 << 30, 1 << 33
	case l.Full.Load():
		return 1 << 30, 1 << 30
	}
	return 1 << 30, 0
}
