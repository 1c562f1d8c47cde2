package session

import "github.com/hyroute/hyroute/runtime/frame"

// arrived is a received chunk in the reorder buffer. It contains no pointers, so the garbage collector need not scan
// the buffer. reorderBuffer.controls has the fields of control chunks.
type arrived struct {
	number uint64 // 0: the slot is empty
	length int
	flow   uint32 // clamped to maxFlow, which is never a valid index
	flags  frame.ChunkFlags
	direct bool
}

const maxFlow = 1<<32 - 1

// reorderBuffer holds received chunks until all earlier ones have arrived. It is a ring in which chunk n has slot n
// modulo the ring's size. The chunk numbers must lie within a bounded range. The zero value is empty.
type reorderBuffer struct {
	slots    []arrived // the length is a power of 2
	count    int
	controls map[uint64]frame.Chunk // control chunks in full, by number
}

// get returns chunk n and whether it is in the buffer.
func (w *reorderBuffer) get(n uint64) (a arrived, here bool) {
	if w.count > 0 {
		a = w.slots[n&uint64(len(w.slots)-1)]
	}
	return a, a.number == n
}

func (w *reorderBuffer) has(n uint64) bool {
	_, here := w.get(n)
	return here
}

// put adds chunk n, which must not be in the buffer. n and all buffered numbers must be above base.
func (w *reorderBuffer) put(base, n uint64, ch *frame.Chunk, direct bool) {
	if n-base > uint64(len(w.slots)) {
		w.grow(base, n)
	}
	w.slots[n&uint64(len(w.slots)-1)] = arrived{n, ch.Length, uint32(min(ch.Flow, maxFlow)), ch.Flags, direct}
	w.count++
	if ch.Flags.Control() {
		if w.controls == nil {
			w.controls = map[uint64]frame.Chunk{}
		}
		w.controls[n] = *ch
	}
}

func (w *reorderBuffer) grow(base, n uint64) {
	size := max(16, 2*uint64(len(w.slots)))
	for size < n-base {
		size *= 2
	}
	slots := make([]arrived, size)
	for i, left := base+1, w.count; left > 0; i++ {
		if a, here := w.get(i); here {
			slots[i&(size-1)] = a
			left--
		}
	}
	w.slots = slots
}

// chunk returns the full header entry of chunk n.
func (w *reorderBuffer) chunk(n uint64) frame.Chunk {
	if ch, ok := w.controls[n]; ok {
		return ch
	}
	a, _ := w.get(n)
	return frame.Chunk{Flags: a.flags, Flow: uint64(a.flow), Length: a.length}
}

// remove deletes chunk n, which must be in the buffer.
func (w *reorderBuffer) remove(n uint64) {
	a := &w.slots[n&uint64(len(w.slots)-1)]
	if a.flags.Control() {
		delete(w.controls, n)
	}
	*a = arrived{}
	w.count--
}
