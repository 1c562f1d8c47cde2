package roomlog

import (
	"runtime"
	"slices"
	"sync"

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

// run returns the log and copies of the batches found, both as they are when it returns. The caller holds the Store's
// lock, which run releases between its steps, so that a long log does not hold up the other rooms.
func (x search) run(lock sync.Locker) (l *log, found []batch, err error) {
	var id uint64
	var starts []uint64
	for after := x.after; ; yield(lock) {
		l, err = x.open()
		if l == nil || id != 0 && l.id != id { // what was sought is deleted
			return l, nil, err
		}
		id = l.id
		starts = slices.DeleteFunc(starts, func(start uint64) bool { return isTrimmed(l.batches, start) })
		rest := following(l.batches, after)
		for i := range min(len(rest), searchStep) {
			if len(starts) < x.limit && x.matches(&rest[i]) {
				starts = append(starts, rest[i].start)
			}
		}
		if len(rest) <= searchStep || len(starts) == x.limit {
			return l, batchesAt(l.batches, starts), nil
		}
		after = rest[searchStep-1].end()
	}
}

func yield(lock sync.Locker) {
	lock.Unlock()
	runtime.Gosched()
	lock.Lock()
}

// isTrimmed reports whether the batch that began at an index is gone. Batches leave only from the front.
func isTrimmed(batches []batch, start uint64) bool {
	return len(batches) == 0 || start < batches[0].start
}

// batchesAt returns copies of the batches that begin at these indexes.
func batchesAt(batches []batch, starts []uint64) (copies []batch) {
	for _, start := range starts {
		copies = append(copies, following(batches, start)[0])
	}
	return copies
}
