package roomlog

import (
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const leafSize = 256

// A slot is the index entry of a room that has a log.
type slot struct {
	room    string
	log     *log           // nil while the log is offloaded and not loaded
	summary *journal.Entry // set only while log is nil
}

// unload leaves only the summary in memory.
func (at *slot) unload(s *storage, summary *journal.Entry) {
	at.log = nil
	at.summary = summary
	at.chargeSummary(s, 1)
}

func (at *slot) chargeSummary(s *storage, sign int) {
	cost := sign * (summaryCost + len(at.room) + cap(at.summary.Data()))
	s.summaryMemory += cost
	s.chargeMemory(cost)
}

// head returns what is known about the log without reading the disk. For a log in memory, only the Description, check
// and tombstone are set.
func (at *slot) head() summary {
	if l := at.log; l != nil {
		return summary{Description: l.describe(), check: l.check, tombstone: l.tombstone}
	}
	return readSummary(at.summary.Fields())
}

// blob returns the blob of an offloaded log. It returns the zero Ref for a log in the journal, and for a nil slot.
func (at *slot) blob() blob.Ref {
	switch {
	case at != nil && at.log == nil:
		return at.head().blob
	case at != nil && at.log.offloaded != nil:
		return at.log.offloaded.blob
	}
	return blob.Ref{}
}

// An index holds the slots sorted by room name, in leaves that are never empty. Unlike a map, it can be listed in
// pages, and it shrinks. A pointer to a slot is valid until the next add or remove.
type index struct{ leaves [][]slot }

// seek returns the position at which a room's slot is, or would be inserted.
func (x *index) seek(room string) (leaf, i int, found bool) {
	if len(x.leaves) == 0 {
		return 0, 0, false
	}
	leaf = sort.Search(len(x.leaves)-1, func(n int) bool { return x.leaves[n+1][0].room > room })
	i, found = slices.BinarySearchFunc(x.leaves[leaf], room, func(s slot, room string) int {
		return strings.Compare(s.room, room)
	})
	return leaf, i, found
}

// find returns nil if the room has no log.
func (x *index) find(room string) *slot {
	if leaf, i, found := x.seek(room); found {
		return &x.leaves[leaf][i]
	}
	return nil
}

// add returns a room's slot, which may be new.
func (x *index) add(room string) *slot {
	leaf, i, found := x.seek(room)
	switch {
	case len(x.leaves) == 0:
		x.leaves = [][]slot{{{room: room}}}
	case !found:
		x.leaves[leaf] = slices.Insert(x.leaves[leaf], i, slot{room: room})
		if full := x.leaves[leaf]; len(full) >= leafSize {
			left, right := slices.Clone(full[:leafSize/2]), slices.Clone(full[leafSize/2:])
			x.leaves = slices.Replace(x.leaves, leaf, leaf+1, left, right)
			return x.find(room)
		}
	}
	return &x.leaves[leaf][i]
}

func (x *index) remove(room string) {
	leaf, i, found := x.seek(room)
	if !found {
		return
	}
	switch rest := slices.Delete(x.leaves[leaf], i, i+1); {
	case len(rest) == 0:
		x.leaves = slices.Delete(x.leaves, leaf, leaf+1)
	case len(rest) < cap(rest)/3:
		x.leaves[leaf] = slices.Clone(rest)
	default:
		x.leaves[leaf] = rest
	}
}

// from yields the slots in order, starting at the given name. The index must not change meanwhile.
func (x *index) from(room string) iter.Seq[slot] {
	return func(yield func(slot) bool) {
		for leaf, i, _ := x.seek(room); leaf < len(x.leaves); leaf, i = leaf+1, 0 {
			for _, s := range x.leaves[leaf][i:] {
				if !yield(s) {
					return
				}
			}
		}
	}
}
