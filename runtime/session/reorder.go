package session

import "github.com/hyroute/hyroute/runtime/frame"

// bufferedChunk is a received chunk in the reorder buffer. It contains no pointers, so the garbage collector need not scan
// the buffer. reorderBuffer.controls has the fields of control chunks.
type bufferedChunk struct {
	number uint64 // 0: the slot is empty
	length int
	flow   uint32 // index of the pair of addresses; clamped to maxFlow, which no session reaches
	flags  frame.ChunkFlags
	direct bool // the chunk came on a data channel
}

const maxFlow = 1<<32 - 1

// reorderBuffer holds received chunks until all earlier ones have arrived. It is a ring in which chunk n has slot n
// modulo the ring's size. The caller keeps the chunk numbers within Numbers.reach. The zero value is empty.
type reorderBuffer struct {
	slots    []bufferedChunk // the length is a power of 2
	count    int
	controls map[uint64]frame.Chunk // control chunks in full, by number
}

// get returns chunk n and whether it is in the buffer. Chunk numbers start at 1.
func (b *reorderBuffer) get(n uint64) (a bufferedChunk, found bool) {
	if b.count > 0 {
		a = b.slots[n&uint64(len(b.slots)-1)]
	}
	return a, a.number == n
}

func (b *reorderBuffer) has(n uint64) bool {
	_, found := b.get(n)
	return found
}

// put adds chunk n, which must not be in the buffer. base is the last chunk that arrived in order, and n and all
// buffered numbers must be above it.
func (b *reorderBuffer) put(base, n uint64, ch *frame.Chunk, direct bool) {
	if n-base > uint64(len(b.slots)) {
		b.grow(base, n)
	}
	b.slots[n&uint64(len(b.slots)-1)] = bufferedChunk{n, ch.Length, uint32(min(ch.Flow, maxFlow)), ch.Flags, direct}
	b.count++
	if ch.Flags.Control() {
		if b.controls == nil {
			b.controls = map[uint64]frame.Chunk{}
		}
		b.controls[n] = *ch
	}
}

func (b *reorderBuffer) grow(base, n uint64) {
	size := max(16, 2*uint64(len(b.slots)))
	for size < n-base {
		size *= 2
	}
	slots := make([]bufferedChunk, size)
	for i, left := base+1, b.count; left > 0; i++ {
		if a, found := b.get(i); found {
			slots[i&(size-1)] = a
			left--
		}
	}
	b.slots = slots
}

// chunk returns chunk n, which must be in the buffer, as its frame described it.
func (b *reorderBuffer) chunk(n uint64) frame.Chunk {
	if ch, ok := b.controls[n]; ok {
		return ch
	}
	a, _ := b.get(n)
	return frame.Chunk{Flags: a.flags, Flow: uint64(a.flow), Length: a.length}
}

// remove deletes chunk n, which must be in the buffer.
func (b *reorderBuffer) remove(n uint64) {
	a := &b.slots[n&uint64(len(b.slots)-1)]
	if a.flags.Control() {
		delete(b.controls, n)
	}
	*a = bufferedChunk{}
	b.count--
}
