package names

// text is an arena that stores strings in blocks that never move. Each allocation is a multiple of unit bytes, and each
// size has its own free list.
type text struct {
	blocks []*block
	used   int // units allocated from the last block
	free   [maxUnits + 1]uint32
}

const (
	unit      = 8
	blockBits = 13 // low bits of a position: the offset within its block, in units
	perBlock  = 1 << blockBits
	maxUnits  = 512 / unit
)

type block [perBlock * unit]byte

func units(size int) int { return max(1, (size+unit-1)/unit) }

// get returns the bytes at a position. The result aliases the arena, so the caller must not keep it.
func (x *text) get(at uint32, size int) []byte {
	from := int(at&(perBlock-1)) * unit
	return x.blocks[at>>blockBits][from : from+size : from+size]
}

// put stores a string of at most 512 bytes and returns its position.
func (x *text) put(s string) uint32 {
	n := units(len(s))
	at := x.free[n]
	if at != 0 {
		link := x.get(at-1, 4)
		x.free[n] = uint32(link[0]) | uint32(link[1])<<8 | uint32(link[2])<<16 | uint32(link[3])<<24
		at--
	} else {
		if len(x.blocks) == 0 || x.used+n > perBlock {
			x.blocks = append(x.blocks, new(block))
			x.used = 0
		}
		at = uint32((len(x.blocks)-1)<<blockBits + x.used)
		x.used += n
	}
	copy(x.get(at, len(s)), s)
	return at
}

// drop adds an allocation to the free list for its size. The link is stored in the freed bytes. Links are positions
// plus one, so that 0 can end the list.
func (x *text) drop(at uint32, size int) {
	n := units(size)
	link := x.get(at, 4)
	next := x.free[n]
	link[0], link[1], link[2], link[3] = byte(next), byte(next>>8), byte(next>>16), byte(next>>24)
	x.free[n] = at + 1
}
