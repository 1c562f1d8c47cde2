package snapshot

import "github.com/hyroute/hyroute/runtime/internal/order"

// maxInline is the length up to which a Sublist stays inside the part of its owner, where it needs no marks.
const maxInline = 4

// A Sublist is a List for a slice that belongs to an entry of another list. It gives the elements their keys, so their
// owner marks them by position. Appending needs no mark. The owner must be marked too, or no record visits the Sublist.
//
// The zero value does not know its changes: it ignores marks, and the next record has all its elements. Assign it when
// the slice is replaced.
type Sublist struct{ recorded *recordedSlice }

type recordedSlice struct {
	changes   List
	allMarked bool
	section   uint64
	keys      []uint64 // ascending; of the elements that remain from the last record, which come first in the slice
	lastKey   uint64
}

// Mark notes that element i may have changed.
func (l *Sublist) Mark(i int) {
	if r := l.recorded; r != nil && i < len(r.keys) {
		r.changes.Mark(r.keys[i], nil)
	}
}

// MarkKey is Mark for an element whose position is unknown; see Codec.NoteKey. An outdated key does no harm.
func (l *Sublist) MarkKey(key uint64) {
	if l.recorded != nil {
		l.recorded.changes.Mark(key, nil)
	}
}

// MarkAll notes that any element may have changed.
func (l *Sublist) MarkAll() {
	if l.recorded != nil {
		l.recorded.allMarked = true
	}
}

// Remove notes that the elements in [from, to) leave the slice, and that the later ones move up.
func (l *Sublist) Remove(from, to int) {
	if l.recorded != nil {
		l.recorded.remove(from, to)
	}
}

func (r *recordedSlice) remove(from, to int) {
	to = min(to, len(r.keys))
	if from >= to {
		return
	}
	for _, key := range r.keys[from:to] {
		r.changes.Mark(key, nil)
	}
	if from < len(r.keys)-to { // move the shorter side
		copy(r.keys[to-from:], r.keys[:from])
		r.keys = r.keys[to-from:]
	} else {
		r.keys = append(r.keys[:from], r.keys[to:]...)
	}
}

// LongSlice is Slice for a slice that may be long. A record visits only its new and marked elements. each must not call
// Cut or Part.
func LongSlice[T any](c *Codec, l *Sublist, v *[]T, each func(*T)) {
	n := c.Length(len(*v))
	if c.reading {
		*v = make([]T, n)
	}
	c.elements(l, n, func(i int) { each(&(*v)[i]) })
}

// NoteKey stores the key for Sublist.MarkKey. An element calls it before it writes anything.
func (c *Codec) NoteKey(key *uint64) {
	if c.series != nil {
		*key = c.series.place.key
	}
}

func (c *Codec) elements(l *Sublist, n int, each func(i int)) {
	s := c.series
	if s != nil && n > maxInline {
		if r := l.recorded; s.whole || r == nil || !r.changes.Tracked() || r.section <= s.sublistsBefore {
			s.lastSublist++
			l.recorded = &recordedSlice{section: s.lastSublist}
		}
		l.recorded.write(c, n, each)
		return
	}
	if s != nil {
		*l = Sublist{}
	}
	for i := range n {
		each(i)
	}
}

// write continues the current part in the slice's section, and leaves the codec in the last part of that section.
func (r *recordedSlice) write(c *Codec, n int, each func(i int)) {
	s := c.series
	outer := s.section
	s.section = r.section
	s.endPart(c, r.section)
	s.beginPart(c, place{section: r.section})
	for _, m := range r.changes.take() {
		c.Part(m.Key)
		i := order.Search(len(r.keys), func(i int) bool { return r.keys[i] >= m.Key })
		if i < len(r.keys) && r.keys[i] == m.Key {
			each(i)
		}
	}
	first := len(r.keys)
	if r.allMarked {
		first = 0
		r.allMarked = false
	}
	for i := first; i < n; i++ {
		if i == len(r.keys) {
			r.lastKey++
			r.keys = append(r.keys, r.lastKey)
		}
		c.Part(r.keys[i])
		each(i)
	}
	c.Part(restKey)
	s.section = outer
}
