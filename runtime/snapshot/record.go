package snapshot

// A snapshot can be cut into parts: one for each entry of a List, and one for the fields between two cuts. A record
// holds the parts that have changed. The latest parts, in the order of their places, are the snapshot byte for byte.
// Joining therefore needs no knowledge of the snapshot's format.
//
//	record = 0x00 whole previous size *part checksum ; whole: 1 if the record has all parts, else 0
//	part   = size section key bytes                  ; without bytes, the part was removed
//
// previous is the checksum of the record before. A size has 4 bytes, and counts the parts or the rest of a part.
const (
	sizeBytes  = 4
	wholeAt    = 1
	previousAt = 2
	headerSize = previousAt + sealSize + sizeBytes
)

// A place is the position of a part in the snapshot.
type place struct {
	section uint64 // number of cuts before the part
	key     uint64 // of a list's entry; 0 for the fields at the start of a section
}

// A Series writes the records of one state. It keeps a copy of each part, and leaves out those that are unchanged, so a
// needless mark costs no bytes. The zero value has written no record.
type Series struct {
	last  [sealSize]byte // checksum of the last record
	base  []byte         // the parts of the last whole record
	parts Parts          // base and the changes since; empty until a record of changes needs it

	// The following fields describe the record that is being written.
	whole      bool
	incomplete bool // a list does not know its changes
	place      place
	partAt     int // where the current part begins
	bytesAt    int // where its bytes begin
}

// Record returns the next record of the state that write writes, and reuses buffer if it is large enough. The record is
// whole if all is set, if it is the first one, or if a List does not know its changes.
func (s *Series) Record(buffer []byte, all bool, write func(*Codec)) []byte {
	s.whole = all || s.base == nil
	s.incomplete = false
	if s.whole {
		s.parts = Parts{}
	} else if s.parts.latest == nil {
		s.parts.latest = map[place][]byte{}
		s.parts.update(s.base)
	}
	c := &Codec{b: append(buffer[:0], 0), series: s}
	c.Bool(&s.whole)
	c.b = append(c.b, s.last[:]...)
	c.b = append(c.b, 0, 0, 0, 0)
	s.beginPart(c, place{})
	write(c)
	s.endPart(c)
	if s.incomplete {
		return s.Record(c.b, true, write)
	}
	if s.whole {
		s.base = append(s.base[:0], c.b[headerSize:]...)
	}
	putSize(c.b, headerSize)
	record := Seal(c.b)
	copy(s.last[:], record[len(c.b):])
	return record
}

func (s *Series) beginPart(c *Codec, at place) {
	s.place = at
	s.partAt = len(c.b)
	c.b = append(c.b, 0, 0, 0, 0)
	c.Uint64(&s.place.section)
	c.Uint64(&s.place.key)
	s.bytesAt = len(c.b)
}

// endPart completes the current part, or takes it back if the earlier records have the same bytes.
func (s *Series) endPart(c *Codec) {
	bytes := c.b[s.bytesAt:]
	before := s.parts.latest[s.place]
	if string(bytes) == string(before) {
		c.b = c.b[:s.partAt]
		return
	}
	putSize(c.b, s.partAt+sizeBytes)
	if !s.whole {
		s.parts.set(s.place, append(before[:0], bytes...))
	}
}

// Recording reports whether the codec writes a record.
func (c *Codec) Recording() bool { return c.series != nil }

// Cut begins a new section. Fields that may be large need a section apart from those that change often. The number of
// cuts must not change between two records, unless a new List comes with them.
func (c *Codec) Cut() {
	if s := c.series; s != nil {
		s.endPart(c)
		s.beginPart(c, place{section: s.place.section + 1})
	}
}

// Part begins an entry of a list. Keys are above 0, and ascend in the order of the list.
func (c *Codec) Part(key uint64) {
	if s := c.series; s != nil {
		s.endPart(c)
		s.beginPart(c, place{s.place.section, key})
	}
}

// putSize stores the length of b[at:] in the bytes before it.
func putSize(b []byte, at int) {
	for i := range sizeBytes {
		b[at-sizeBytes+i] = byte((len(b) - at) >> (8 * i))
	}
}
