package blob

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	garbageCost  = 112 // the memory of a list, without its data
	collectLimit = 64  // the most lists that are deleted after one sync of the journal
	maxPause     = time.Minute
)

// spans are ranges of sequences, both ends included, in ascending order.
type spans [][2]uint64

func (list spans) add(first, last uint64) spans {
	switch n := len(list); {
	case first > last:
	case n > 0 && list[n-1][1]+1 == first:
		list[n-1][1] = last
	default:
		list = append(list, [2]uint64{first, last})
	}
	return list
}

func spansOf(sequences []uint64) (list spans) {
	for _, sequence := range slices.Sorted(slices.Values(sequences)) {
		list = list.add(sequence, sequence)
	}
	return list
}

func (list spans) encode() journal.Encoder {
	e := journal.Encoder{}.Uint(uint64(len(list)))
	for _, span := range list {
		e = e.Uint(span[0]).Uint(span[1] - span[0])
	}
	return e
}

func readSpans(d *journal.Decoder) (list spans) {
	for range d.Count() {
		first := d.Uint()
		list = append(list, [2]uint64{first, first + d.Uint()})
	}
	return list
}

// garbage holds the lists of messages that are still to be deleted. Each list is an entry of the journal.
type garbage struct {
	admission *journal.Admission
	wake      chan struct{}
	// deleting is a lock, held during deletions. It keeps limit from returning while a sequence that may be reused is
	// being deleted.
	deleting chan struct{}

	mu      sync.Mutex
	lists   []*journal.Entry // the oldest first
	done    int              // the number of lists deleted since Open
	limited bool             // nothing is deleted before the first call of limit
	budget  *budget.Budget
	memory  int
}

func (g *garbage) restore() error {
	for _, e := range g.admission.Journal().Recovered(journal.BlobGarbage) {
		d := e.Fields()
		readSpans(d)
		if d.Err() != nil {
			return d.Err()
		}
		g.lists = append(g.lists, e)
		g.charge(e, 1)
	}
	return nil
}

func (g *garbage) charge(e *journal.Entry, sign int) {
	cost := sign * (garbageCost + cap(e.Data()))
	g.memory += cost
	g.budget.Charge(budget.Messages, cost)
}

func (g *garbage) unload() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.budget.Release(budget.Messages, g.memory)
	g.budget = nil
}

func (g *garbage) add(list spans) {
	if len(list) == 0 {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	e := g.admission.Accepted().Add(journal.BlobGarbage, list.encode())
	g.lists = append(g.lists, e)
	g.charge(e, 1)
	g.signal()
}

func (g *garbage) signal() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

// limit forgets the sequences beyond the stream's last one. A stream that was replaced will use them for new blobs.
func (g *garbage) limit(last uint64) {
	g.deleting <- struct{}{}
	defer func() { <-g.deleting }()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, e := range g.lists {
		list := readSpans(e.Fields())
		within := spans{}
		for _, span := range list {
			within = within.add(span[0], min(span[1], last))
		}
		if !slices.Equal(list, within) {
			g.charge(e, -1)
			g.charge(g.admission.Accepted().Set(e, journal.BlobGarbage, within.encode()), 1)
		}
	}
	g.limited = true
	g.signal()
}

// ready returns how many lists to take next.
func (g *garbage) ready() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.limited {
		return 0
	}
	return min(len(g.lists), collectLimit)
}

// progress returns how many lists were deleted since Open, and that number plus the lists that remain.
func (g *garbage) progress() (done, all int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.done, g.done + len(g.lists)
}

// deleteOldest deletes the messages of the oldest list, and then the list.
func (g *garbage) deleteOldest(ctx context.Context, stream Stream, deleted func()) error {
	g.deleting <- struct{}{}
	defer func() { <-g.deleting }()
	g.mu.Lock()
	e := g.lists[0]
	g.mu.Unlock()
	for _, span := range readSpans(e.Fields()) {
		for sequence := span[0]; sequence <= span[1]; sequence++ {
			attempt, cancel := context.WithTimeout(ctx, requestTimeout)
			err := stream.Delete(attempt, sequence)
			cancel()
			if err != nil {
				return err
			}
			deleted()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.admission.Journal().Delete(e)
	g.charge(e, -1)
	g.done++
	g.lists[0] = nil
	g.lists = g.lists[1:]
	if len(g.lists) == 0 {
		g.lists = nil
	}
	return nil
}

// Collect deletes garbage until ctx ends or the journal stops. It calls listed when the journal has stored garbage
// lists, and deleted after each deleted message.
func (s *Store) Collect(ctx context.Context, listed, deleted func()) {
	count := func() {
		s.usage.update(func(t *totals) { t.deleted++ })
		deleted()
	}
	for pause := retryPause; ctx.Err() == nil; {
		n := s.garbage.ready()
		if n == 0 {
			select {
			case <-s.garbage.wake:
			case <-ctx.Done():
			}
			continue
		}
		err := s.journal.Sync()
		if err != nil {
			return
		}
		for listed(); n > 0 && err == nil; n-- {
			err = s.garbage.deleteOldest(ctx, s.stream, count)
		}
		if err == nil {
			pause = retryPause
		} else if sleep.For(ctx, pause) == nil {
			pause = min(2*pause, maxPause)
			if pause == maxPause {
				s.logger.Warn("cannot free the space of closed logs; will try again", "error", err)
			}
		}
	}
}
