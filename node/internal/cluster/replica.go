package cluster

import (
	"maps"
	"math"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

// A replica is one node's copy of the registry. Values may arrive twice and in any order; the highest revision wins.
type replica struct {
	entries *engine.Memory

	mu         sync.Mutex
	size       int
	revisions  map[address.Address]uint64 // of entries and tombstones
	tombstones []tombstone                // oldest first
	complete   uint64                     // no revision up to this one is missing
	ahead      map[uint64]bool            // revisions applied above complete
	observer   func(before, after *engine.Entry)
}

type tombstone struct {
	url      address.Address
	revision uint64
	seen     time.Time
}

func newReplica() *replica {
	return &replica{
		entries: engine.NewMemory(math.MaxInt), revisions: map[address.Address]uint64{}, ahead: map[uint64]bool{},
		observer: func(_, _ *engine.Entry) {},
	}
}

func (r *replica) observe(observer func(before, after *engine.Entry)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.observer = observer
	for url := range r.revisions {
		if e := r.entry(url); e != nil {
			observer(nil, e)
		}
	}
}

func (r *replica) entry(url address.Address) *engine.Entry {
	if e, err := r.entries.Read(url); err == nil {
		return &e
	}
	return nil
}

// current returns an entry or nil, its revision, and the number of all entries.
func (r *replica) current(url address.Address) (e *engine.Entry, revision uint64, size int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entry(url), r.revisions[url], r.size
}

func (r *replica) apply(s stored) error {
	url, e, err := decode(s.data)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.revision <= r.complete {
		return nil
	}
	r.ahead[s.revision] = true
	if s.revision <= r.revisions[url] {
		return nil
	}
	r.revisions[url] = s.revision
	if e == nil {
		r.tombstones = append(r.tombstones, tombstone{url, s.revision, time.Now()})
	}
	r.replace(url, e)
	return nil
}

func (r *replica) replace(url address.Address, after *engine.Entry) {
	before := r.entry(url)
	_ = r.entries.Change(url, func(*engine.Entry) (*engine.Entry, error) { return after, nil }) // it has no limit
	switch {
	case before == nil && after == nil:
		return
	case before == nil:
		r.size++
	case after == nil:
		r.size--
	}
	r.observer(before, after)
}

// advance records that no revision up to this one is missing, and returns the highest revision for which that holds.
func (r *replica) advance(revision uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if revision > r.complete+uint64(len(r.ahead)) { // cheaper than stepping over a wide gap
		r.complete = revision
		maps.DeleteFunc(r.ahead, func(applied uint64, _ bool) bool { return applied <= revision })
	}
	for r.complete < revision || r.ahead[r.complete+1] {
		r.complete++
		delete(r.ahead, r.complete)
	}
	return r.complete
}

// snapshot returns the URLs by revision.
func (r *replica) snapshot() map[uint64]address.Address {
	r.mu.Lock()
	defer r.mu.Unlock()
	urls := make(map[uint64]address.Address, len(r.revisions))
	for url, revision := range r.revisions {
		urls[revision] = url
	}
	return urls
}

// forget removes an entry or a tombstone, if it still has this revision.
func (r *replica) forget(url address.Address, revision uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.revisions[url] == revision {
		delete(r.revisions, url)
		r.replace(url, nil)
	}
}

func (r *replica) oldestTombstone() (t tombstone, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.tombstones) == 0 {
		return tombstone{}, false
	}
	return r.tombstones[0], true
}

func (r *replica) dropOldestTombstone() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tombstones[0] = tombstone{}
	r.tombstones = r.tombstones[1:]
}
