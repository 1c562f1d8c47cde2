package names

// perSegment is the number of slots in a segment. A table grows by splitting one segment at a time.
const perSegment = 256

// segment is a fixed-size hash table from hashes to numbers, with linear probing.
type segment struct {
	depth uint // number of high bits that all hashes in the segment share
	used  int
	slots [perSegment]uint64 // hash<<32 | number; 0 if free
}

func (t *Table) segment(hash uint32) *segment { return t.directory[hash>>(32-t.depth)] }

func (s *segment) full() bool { return s.used >= perSegment*3/4 }

func (s *segment) add(hash, number uint32) {
	i := int(hash % perSegment)
	for s.slots[i] != 0 {
		i = (i + 1) % perSegment
	}
	s.slots[i] = uint64(hash)<<32 | uint64(number)
	s.used++
}

// remove frees the slot of a number, and shifts later entries back so that probing still finds them.
func (s *segment) remove(hash, number uint32) {
	i := int(hash % perSegment)
	for uint32(s.slots[i]) != number {
		i = (i + 1) % perSegment
	}
	s.used--
	for next := (i + 1) % perSegment; s.slots[next] != 0; next = (next + 1) % perSegment {
		home := int((s.slots[next] >> 32) % perSegment)
		if (next-home+perSegment)%perSegment >= (next-i+perSegment)%perSegment {
			s.slots[i] = s.slots[next]
			i = next
		}
	}
	s.slots[i] = 0
}

// split replaces the segment for hash with two segments, and doubles the directory if necessary.
func (t *Table) split(hash uint32) {
	s := t.segment(hash)
	if s.depth == t.depth {
		wider := make([]*segment, 2*len(t.directory))
		for i := range wider {
			wider[i] = t.directory[i/2]
		}
		t.directory = wider
		t.depth++
	}
	halves := [2]*segment{{depth: s.depth + 1}, {depth: s.depth + 1}}
	for _, slot := range s.slots {
		if slot != 0 {
			h := uint32(slot >> 32)
			halves[h>>(31-s.depth)&1].add(h, uint32(slot))
		}
	}
	width := 1 << (t.depth - s.depth) // number of directory entries that point to s
	first := int(hash>>(32-t.depth)) &^ (width - 1)
	for i := range width {
		t.directory[first+i] = halves[2*i/width]
	}
}
