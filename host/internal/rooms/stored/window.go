package stored

import (
	"maps"
	"sync"

	"github.com/hyroute/hyroute/internal/roomwire"
)

// A Boundary says where the entries before an item end.
type Boundary struct {
	position roomwire.LogPosition
	firsts   *firsts // set for the first item of a window in a log with a secret
}

// boundaryOf returns the Boundary of an item. Most items show it by their type and position.
func boundaryOf(item *Item) (b Boundary, ok bool) {
	if item.Boundary != nil {
		return *item.Boundary, true
	}
	b.position, _, ok = roomwire.ParsePosition(item.Position)
	switch {
	case item.Type == Snapshot:
		b.position.Index = 0
	case item.Type == Current, item.Type == Entry && !item.Stored: // these have no index of their own
	case b.position.Index > 0:
		b.position.Index--
	}
	return b, ok
}

// A first is the earliest entry of a writer that the application has.
type first struct {
	number   uint64
	previous uint64 // the writer's entry before it has at least this number
}

// firsts has those entries by writer. A reader adds to it while the reader of the page before may already begin.
type firsts struct {
	mu       sync.Mutex
	byWriter map[uint64]first
}

func (f *firsts) copy() map[uint64]first {
	if f == nil {
		return map[uint64]first{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.byWriter)
}

func (f *firsts) set(writer uint64, x first) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.byWriter[writer] = x
}

// A window is the part of a log that a read of the last entries returns. With a secret, it extends the checks of
// freshness across pages: each writer's entries must lead up to that writer's first in the later pages.
type window struct {
	size      int
	backwards bool // it ends at until, and not at the log's end
	until     roomwire.LogPosition

	partial bool // the node says that entries precede it
	cut     bool // it begins with a snapshot or a gap
	count   int  // of its entries so far

	later  map[uint64]first  // of the later pages
	firsts *firsts           // of this page and the later ones; nil without a secret
	lasts  map[uint64]uint64 // each writer's last number in this page
}

// newWindow takes a nil Boundary for a window at the log's end.
func newWindow(size int, before *Boundary, sealed bool) *window {
	w := &window{size: size, backwards: before != nil, lasts: map[uint64]uint64{}}
	var later *firsts
	if before != nil {
		w.until = before.position
		later = before.firsts
	}
	if sealed {
		w.later = later.copy()
		w.firsts = &firsts{byWriter: maps.Clone(w.later)}
	}
	return w
}

// admits reports whether an entry precedes what the later pages have of its writer.
func (w *window) admits(writer, number uint64) bool {
	x, known := w.later[writer]
	return !known || number < x.number
}

// take records an entry, erased or not. skipped returns the hole that it vouches for.
func (w *window) take(writer, number uint64, skipped func() uint64) {
	if w.firsts == nil {
		return
	}
	if w.lasts[writer] == 0 {
		x := first{number: number}
		if writer >= firstChainedWriter {
			x.previous = number - 1 - min(skipped(), number-1)
		}
		w.firsts.set(writer, x)
	}
	w.lasts[writer] = number
}

// lacksEntries reports whether the node has withheld entries that the finished window should have.
func (w *window) lacksEntries() bool {
	if w.firsts == nil {
		return false
	}
	for writer, x := range w.later {
		last, seen := w.lasts[writer]
		if last < x.previous && (seen || !w.partial && !w.cut) {
			return true
		}
	}
	return w.partial && w.count < w.size
}
