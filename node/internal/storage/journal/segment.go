package journal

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

// A segmentHeap is a max-heap of segments by live bytes. It implements heap.Interface.
type segmentHeap []*segment

func (h segmentHeap) Len() int           { return len(h) }
func (h segmentHeap) Less(i, j int) bool { return h[i].live > h[j].live }

func (h segmentHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].rank = i
	h[j].rank = j
}

func (h *segmentHeap) Push(x any) {
	s := x.(*segment)
	s.rank = len(*h)
	*h = append(*h, s)
}

func (h *segmentHeap) Pop() any {
	last := len(*h) - 1
	s := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return s
}

// largest returns the live bytes of the largest segment, or 0 if the heap is empty.
func (h segmentHeap) largest() int64 {
	if len(h) == 0 {
		return 0
	}
	return h[0].live
}
