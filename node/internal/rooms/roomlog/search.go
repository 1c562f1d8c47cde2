package roomlog

import (
	"runtime"
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// searchStep is how many batches a search looks at before it lets other requests take the Store's lock.
const searchStep = 8192

// A search finds batches that nothing indexes, such as those with an ID or of a user.
type search struct {
	open    func() (*log, error) // returns the log, or nil if there is none
	matches func(*batch) bool
	after   uint64 // the index at which it begins
	limit   int    // it ends with so many batches
}

// hasEntry matches the batches with the entry that a request names.
func hasEntry(q *roomwire.LogRequest) func(*batch) bool {
	return func(b *batch) bool {
		_, found := b.offsetOf(q.Writer, q.First)
		return found
	}
}

// search returns the log and copies of the batches found, both as they are when it returns. It must be called with the
// Store's lock, and releases it between its steps, so that a long log does not hold up the other rooms.
func (s *Store) search(x search) (l *log, found []batch, err error) {
	var id uint64
	var starts []uint64
	for after := x.after; ; s.yield() {
		l, err = x.open()
		if l == nil || id != 0 && l.id != id { // what was sought is deleted
			return l, nil, err
		}
		id = l.id
		starts = slices.DeleteFunc(starts, l.lacksBatch)
		rest := following(l.batches, after)
		for i := range min(len(rest), searchStep) {
			if len(starts) < x.limit && x.matches(&rest[i]) {
				starts = append(starts, rest[i].start)
			}
		}
		if len(rest) <= searchStep || len(starts) == x.limit {
			return l, l.batchesAt(starts), nil
		}
		after = rest[searchStep-1].end()
	}
}

func (s *Store) yield() {
	s.mu.Unlock()
	runtime.Gosched()
	s.mu.Lock()
}

// lacksBatch reports whether the batch that began at an index is gone. Batches leave only from the front.
func (l *log) lacksBatch(start uint64) bool { return len(l.batches) == 0 || start < l.batches[0].start }

// batchesAt returns copies of the batches that begin at these indexes.
func (l *log) batchesAt(starts []uint64) (batches []batch) {
	for _, start := range starts {
		batches = append(batches, following(l.batches, start)[0])
	}
	return batches
}
