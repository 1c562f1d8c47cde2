package names

// Table assigns numbers to strings, starting at 1, and reuses the numbers of removed strings. Create one with New.
type Table struct {
	seed      uint64
	depth     uint // number of high hash bits that index the directory
	directory []*segment
	pages     []*page
	text      text
	last      uint32 // the highest number assigned so far
	free      uint32 // head of the list of free numbers, linked through place.at
	count     int
}

const (
	pageBits = 10
	perPage  = 1 << pageBits
)

// page holds the locations of names, indexed by the low bits of their numbers.
type page [perPage]place

type place struct {
	at   uint32 // position in Table.text; for a free number, the next free number
	size uint16
}

// New returns an empty table. The seed keys the hash, so that outsiders cannot predict which names collide.
func New(seed uint64) *Table { return &Table{seed: seed, directory: []*segment{{}}} }

// Len returns the number of names.
func (t *Table) Len() int { return t.count }

// Last returns the highest number ever assigned.
func (t *Table) Last() uint32 { return t.last }

func (t *Table) place(number uint32) *place { return &t.pages[number>>pageBits][number&(perPage-1)] }

// Name returns the name with the given number, which must be in use.
func (t *Table) Name(number uint32) string { return string(t.name(number)) }

func (t *Table) name(number uint32) []byte {
	p := t.place(number)
	return t.text.get(p.at, int(p.size))
}

// Find returns the number of a name, or 0 if the name is not in the table.
func (t *Table) Find(name string) uint32 {
	hash := t.hash(name)
	s := t.segment(hash)
	for i := int(hash % perSegment); s.slots[i] != 0; i = (i + 1) % perSegment {
		if slot := s.slots[i]; uint32(slot>>32) == hash && string(t.name(uint32(slot))) == name {
			return uint32(slot)
		}
	}
	return 0
}

// Add inserts a name and returns its number. The name must not be in the table, and must be at most 512 bytes long.
func (t *Table) Add(name string) uint32 {
	number := t.free
	if number != 0 {
		t.free = t.place(number).at
	} else {
		t.last++
		number = t.last
		if int(number>>pageBits) == len(t.pages) {
			t.pages = append(t.pages, new(page))
		}
	}
	*t.place(number) = place{t.text.put(name), uint16(len(name))}
	t.count++
	hash := t.hash(name)
	for t.segment(hash).full() {
		t.split(hash)
	}
	t.segment(hash).add(hash, number)
	return number
}

// Remove deletes the name with the given number, which must be in use, and frees the number for reuse.
func (t *Table) Remove(number uint32) {
	p := t.place(number)
	hash := t.hash(string(t.name(number)))
	t.segment(hash).remove(hash, number)
	t.text.drop(p.at, int(p.size))
	*p = place{at: t.free}
	t.free = number
	t.count--
}

// hash returns the hash of name, keyed with the table's seed.
func (t *Table) hash(name string) uint32 {
	const factor = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	h := t.seed ^ uint64(len(name))
	for ; len(name) >= 8; name = name[8:] {
		h = (h ^ (uint64(name[0]) | uint64(name[1])<<8 | uint64(name[2])<<16 | uint64(name[3])<<24 |
			uint64(name[4])<<32 | uint64(name[5])<<40 | uint64(name[6])<<48 | uint64(name[7])<<56)) * factor
		h ^= h >> 32
	}
	last := uint64(0)
	for i := 0; i < len(name); i++ {
		last = last<<8 | uint64(name[i])
	}
	h = (h ^ last) * factor
	h ^= h >> 32
	h *= factor
	return uint32(h >> 32)
}
