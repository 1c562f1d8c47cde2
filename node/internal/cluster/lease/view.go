package lease

import (
	"fmt"
	"sync"
)

const (
	termFormat = "%016x-%s" // the holder's node, and a random text
	heardTicks = 4
)

// A Holder is the state of the lease.
type Holder struct {
	Term     string `json:"term"` // empty: the lease is free
	Revision uint64 `json:"revision"`
	Serving  bool   `json:"serving"`
	Format   int    `json:"format,omitempty"` // release 0.9.0 may send this in place of Serving. protocol(1)
	Resigned bool   `json:"resigned,omitempty"`
}

// Node returns the holder's Lease.Node, or 0 if the lease is free.
func (h Holder) Node() (node uint64) {
	_, _ = fmt.Sscanf(h.Term, termFormat, &node, new(string))
	return node
}

// A view is what one node knows of the lease. It measures silence in ticks that the node has processed, so a node that
// was paused does not mistake its own pause for the holder's silence.
type view struct {
	limit int

	mu      sync.Mutex
	holder  Holder
	silence int
	heard   int // ticks for which the last announcement still counts
	changed chan struct{}
}

func newView(limit int) *view { return &view{limit: limit, changed: make(chan struct{})} }

// Holder returns the live holder, if any, and a channel that is closed when that may have changed.
func (v *view) Holder() (Holder, <-chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.silence >= v.limit || v.holder.Resigned {
		return Holder{Revision: v.holder.Revision}, v.changed
	}
	return v.holder, v.changed
}

// Heard reports whether a holder has announced itself in the last second.
func (v *view) Heard() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.heard > 0
}

// latest returns the last holder, however long it has been silent.
func (v *view) latest() Holder {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.holder
}

func (v *view) announced(h Holder) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if h.Revision >= v.holder.Revision || h.Term == v.holder.Term {
		h.Revision = max(h.Revision, v.holder.Revision)
		h.Serving, h.Format = h.Serving || h.Format > 0, 0
		v.heard = heardTicks
		v.set(h)
	}
}

// stored records a value of the key. Only a new revision shows that the holder is alive.
func (v *view) stored(term string, revision uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if revision > v.holder.Revision {
		v.set(Holder{Term: term, Revision: revision})
	}
}

func (v *view) set(h Holder) {
	if old := v.holder; h.Term == old.Term {
		h.Serving = h.Serving || old.Serving
		h.Resigned = h.Resigned || old.Resigned
	}
	v.holder.Revision = h.Revision
	if h != v.holder || v.silence >= v.limit {
		v.notify()
	}
	v.holder = h
	v.silence = 0
}

func (v *view) age() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.heard = max(0, v.heard-1)
	v.silence++
	if v.silence == v.limit {
		v.notify()
	}
}

func (v *view) notify() {
	close(v.changed)
	v.changed = make(chan struct{})
}
