package journal

import "github.com/hyroute/hyroute/node/internal/heapof"

// A segment is a run of consecutive records that is read back and trimmed as a unit.
type segment struct {
	first, last    uint64 // the positions of its stored records; 0 while there is none
	unstored       bool   // it has changes that are not stored yet
	offset         int64  // the size of all records before it
	live           int64  // the size of the entries whose latest version it holds
	entries, paged int    // the number of those entries, and how many of them are paged
	previous, next *segment
	rank           int // its index in a segmentHeap, once it is closed
}

// A segmentHeap is a max-heap of segments by live bytes.
type segmentHeap = heapof.Items[*segment]

// Before implements heapof.Item.
func (s *segment) Before(other *segment) bool { return s.live > other.live }

// SetIndex implements heapof.Item.
func (s *segment) SetIndex(index int) { s.rank = index }

// largest returns the live bytes of the largest segment, or 0 if the heap is empty.
func largest(h segmentHeap) int64 {
	if len(h) == 0 {
		return 0
	}
	return h[0].live
}
