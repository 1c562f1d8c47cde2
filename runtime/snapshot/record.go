package snapshot

// A snapshot can be cut into parts: one for each entry of a List, and one for the fields between two cuts. A record
// holds the parts that have changed. The latest parts, in the order of their places and links, are the snapshot byte
// for byte. Joining therefore needs no knowledge of the snapshot's format.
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

// A long Sublist interrupts the part of its owner, and has a section of its own. That section has a part for each
// element, and then one for the rest of the interrupted part. A link, which is a part that holds the section's number,
// says where the section belongs. A section without a link is ignored, and is gone after the next whole record.
const (
	maxCuts = 1 << 20   // the sections above this are those of Sublists
	restKey = 1<<64 - 1 // of the last part in such a section
)

// A place is the position of a part in the snapshot.
type place struct {
	section uint64 // number of cuts before the part, or the section of a Sublist
	key     uint64 // of a list's entry; 0 for the fields at the start of a section
}

func (at place) before(other place) bool {
	return at.section < other.section || at.section == other.section && at.key < other.key
}

// link returns the place of the link to the section that follows this part.
func (at place) link() place { return place{^at.section, at.key} }

// A Series writes the records of one state. It keeps a copy of each part, and leaves out those that are unchanged, so a
// needless mark costs no bytes. The zero value has written no record.
type Series struct {
	last  [sealSize]byte // checksum of the last record
	base  []byte         // the parts of the last whole record
	parts Parts          // base and the changes since; empty until a record of changes needs it

	lastSublist    uint64 // the last section that was given to a Sublist
	sublistsBefore uint64 // lastSublist before the last whole record
	encoded        int    // see Encoded

	// The following fields describe the record that is being written.
	whole      bool
	incomplete bool   // a list does not know its changes
	section    uint64 // of the list that is being written
	place      place
	partAt     int // where the current part begins
	bytesAt    int // where its bytes begin
}

// Record returns the next record of the state that write writes, and reuses buffer if it is large enough. The record is
// whole if all is set, if it is the first one, or if a List does not know its changes.
func (s *Series) Record(buffer []byte, all bool, write func(*Codec)) []byte {
	s.whole = all || s.base == nil
	s.incomplete = false
	s.section = 0
	if s.whole {
		s.parts = Parts{}
		s.lastSublist = max(s.lastSublist, maxCuts)
		s.sublistsBefore = s.lastSublist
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
	s.endPart(c, 0)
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

// Encoded measures the work of all records so far: the bytes of the parts that they visited, changed or not.
func (s *Series) Encoded() int { return s.encoded }

func (s *Series) beginPart(c *Codec, at place) {
	s.place = at
	s.partAt = len(c.b)
	c.b = append(c.b, 0, 0, 0, 0)
	c.Uint64(&s.place.section)
	c.Uint64(&s.place.key)
	s.bytesAt = len(c.b)
}

// endPart completes the current part, and links it to the section of a Sublist, or to none if that is 0.
func (s *Series) endPart(c *Codec, sublist uint64) {
	s.keepIfChanged(c)
	link := s.place.link()
	if sublist == 0 && s.parts.latest[link] == nil {
		return
	}
	s.beginPart(c, link)
	if sublist != 0 {
		c.Uint64(&sublist)
	}
	s.keepIfChanged(c)
}

// keepIfChanged takes the current part back if the earlier records have the same bytes.
func (s *Series) keepIfChanged(c *Codec) {
	s.encoded += len(c.b) - s.partAt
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
		s.section++
		c.Part(0)
	}
}

// Part begins an entry of a list. Keys are above 0, and ascend in the order of the list.
func (c *Codec) Part(key uint64) {
	if s := c.series; s != nil {
		s.endPart(c, 0)
		s.beginPart(c, place{s.section, key})
	}
}

// putSize stores the length of b[at:] in the bytes before it.
func putSize(b []byte, at int) {
	for i := range sizeBytes {
		b[at-sizeBytes+i] = byte((len(b) - at) >> (8 * i))
	}
}
