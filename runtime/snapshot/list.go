package snapshot

// maxMarks bounds the memory of a List whose state is no longer recorded.
const maxMarks = 1 << 16

// A List remembers which entries of a long list may have changed since the last record, so that the next one need not
// visit the others. The zero value does not know its changes: it ignores marks, and makes the next record whole.
type List struct {
	keys  map[uint64]bool // of marks; nil if the changes are not known
	marks []Mark
}

// A Mark names an entry that may have been added, changed or removed.
type Mark struct {
	Key   uint64
	Entry any
}

// Tracked reports whether the list collects marks.
func (l *List) Tracked() bool { return l.keys != nil }

// Mark notes an entry. It may come before or after the change, as long as no record is written in between.
func (l *List) Mark(key uint64, entry any) {
	if l.keys != nil {
		l.add(key, entry)
	}
}

func (l *List) add(key uint64, entry any) {
	if l.keys[key] {
		return
	}
	l.keys[key] = true
	l.marks = append(l.marks, Mark{key, entry})
	if len(l.marks) > maxMarks {
		*l = List{}
	}
}

// take returns the marks, and begins to collect those for the next record.
func (l *List) take() []Mark {
	marked := l.marks
	if !l.Tracked() || len(marked) > 0 {
		*l = List{keys: map[uint64]bool{}}
	}
	return marked
}

// BeginList writes or reads the length of a list. The caller then writes or reads the first n entries, which are all or
// none, and writes the marked ones. Each entry begins with Part, and a removed one has no bytes. Cut ends the list.
func (c *Codec) BeginList(l *List, length int) (n int, marked []Mark) {
	c.Cut()
	n = c.Length(length)
	s := c.series
	if s == nil {
		return n, nil
	}
	known := l.Tracked()
	marked = l.take()
	if s.whole {
		return n, nil
	}
	s.incomplete = s.incomplete || !known
	return 0, marked
}

// Entries writes or reads a list of pointers. all returns them in the order of their keys. key returns the key of an
// entry, or 0 if the entry has left the list. When reading, each gets nil and must create the entry.
func Entries[V any](c *Codec, l *List, length int, all func() []V, key func(V) uint64, each func(V)) {
	n, marked := c.BeginList(l, length)
	if c.reading {
		var none V
		for range n {
			each(none)
		}
	} else if n > 0 {
		for _, entry := range all() {
			if c.Recording() {
				c.Part(key(entry))
			}
			each(entry)
		}
	}
	for _, m := range marked {
		c.Part(m.Key)
		if entry := m.Entry.(V); key(entry) == m.Key { // a recycled entry has another key
			each(entry)
		}
	}
	c.Cut()
}
