package session

// A turnOrder is a total order of the senders in a scheduler.
type turnOrder uint8

const (
	byFinish turnOrder = iota
	byRank             // and then by finish
	orders
)

func (by turnOrder) before(a, b *turn) bool {
	switch {
	case by == byRank && a.rank != b.rank:
		return a.rank < b.rank
	case a.finish != b.finish:
		return a.finish < b.finish
	}
	return a.id < b.id
}

// A turnHeap is a binary min-heap. Package container/heap would add reflection to the WebAssembly module.
type turnHeap []*turn

// place adds x, or moves it after its keys have changed.
func (h *turnHeap) place(by turnOrder, x *turn) {
	if x.position[by] == 0 {
		*h = append(*h, x)
		x.position[by] = len(*h)
	}
	if len(*h) > 1 {
		h.sift(by, x, x.position[by]-1)
	}
}

func (h *turnHeap) remove(by turnOrder, x *turn) {
	end := len(*h) - 1
	last := (*h)[end]
	(*h)[end] = nil
	*h = (*h)[:end]
	if last != x {
		h.sift(by, last, x.position[by]-1)
	}
	x.position[by] = 0
}

// sift moves the free slot i up or down to where x belongs, and puts x there.
func (h turnHeap) sift(by turnOrder, x *turn, i int) {
	for i > 0 && by.before(x, h[(i-1)/2]) {
		h.put(by, h[(i-1)/2], i)
		i = (i - 1) / 2
	}
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && by.before(h[child+1], h[child]) {
			child++
		}
		if !by.before(h[child], x) {
			break
		}
		h.put(by, h[child], i)
		i = child
	}
	h.put(by, x, i)
}

func (h turnHeap) put(by turnOrder, x *turn, i int) {
	h[i] = x
	x.position[by] = i + 1
}
