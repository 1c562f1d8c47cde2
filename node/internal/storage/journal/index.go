package journal

import (
	"math/bits"
	"slices"
)

const (
	blockSize = 256
	groupCost = 112 // the memory of a group, with its share of the map
)

// An index maps the IDs of paged entries to their locations. Entries with neighbouring IDs mostly have the same segment
// and reference count, so the index stores bitmaps of IDs, and a backlog costs a few bits for each entry.
type index struct {
	blocks map[uint64][]group // by ID / blockSize
	groups int
	charge func(bytes int) // called when the index's memory use changes; may be nil
}

// A location is what the index knows of an entry.
type location struct {
	segment    *segment // holds the entry's latest version; nil if there is no such entry
	references int      // 0 for a replayed entry that has not been retained yet
}

// A group is a bitmap of the entries in one block of IDs that have the same location.
type group struct {
	location
	members [blockSize / 64]uint64
}

func (g *group) word(id uint64) *uint64 { return &g.members[id%blockSize/64] }
func (g *group) has(id uint64) bool     { return *g.word(id)&(1<<(id%64)) != 0 }

func (ix *index) find(id uint64) location {
	groups := ix.blocks[id/blockSize]
	for i := range groups {
		if groups[i].has(id) {
			return groups[i].location
		}
	}
	return location{}
}

// set moves an entry, or removes it if the location is zero.
func (ix *index) set(id uint64, to location) {
	groups := ix.blocks[id/blockSize]
	emptied := -1
	placed := to.segment == nil
	for i := range groups {
		switch g := &groups[i]; {
		case g.location == to:
			*g.word(id) |= 1 << (id % 64)
			placed = true
		case g.has(id):
			*g.word(id) &^= 1 << (id % 64)
			if g.members == [len(g.members)]uint64{} {
				emptied = i
			}
		}
	}
	if !placed {
		g := group{location: to}
		*g.word(id) = 1 << (id % 64)
		if emptied >= 0 {
			groups[emptied] = g
		} else {
			ix.replace(id/blockSize, append(groups, g), 1)
		}
	} else if emptied >= 0 {
		ix.replace(id/blockSize, slices.Delete(groups, emptied, emptied+1), -1)
	}
}

func (ix *index) replace(block uint64, groups []group, added int) {
	switch {
	case len(groups) == 0:
		delete(ix.blocks, block)
	case cap(groups) > 2*len(groups)+2:
		ix.blocks[block] = slices.Clone(groups)
	default:
		ix.blocks[block] = groups
	}
	ix.groups += added
	if ix.charge != nil {
		ix.charge(added * groupCost)
	}
}

// unclaimed returns the entries without references.
func (ix *index) unclaimed() (ids []uint64) {
	for block, groups := range ix.blocks {
		for _, g := range groups {
			for i, word := range g.members {
				for ; g.references == 0 && word != 0; word &= word - 1 {
					ids = append(ids, block*blockSize+uint64(i*64+bits.TrailingZeros64(word)))
				}
			}
		}
	}
	return ids
}
