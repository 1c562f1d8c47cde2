package journal

import (
	"bytes"
	"cmp"
	"container/heap"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
)

// recordOverhead is about what a Log adds to a record.
const recordOverhead = 160

// A table knows where the latest version of each live entry is, and encodes changes for the next record.
type table struct {
	first, last     *Entry // the list of in-memory entries, in the order of their latest versions
	index           index  // the paged entries
	oldest, current *segment
	closed          segmentHeap // the segments before current
	segmentSize     int64
	lastID          uint64
	live            int64
	paged           int   // the number of paged entries
	end             int64 // the size of all sealed records
	pending         []byte
	encoded         uint64 // the number of versions that were added to records
}

func newTable(segmentSize int64) table {
	s := &segment{}
	return table{index: index{blocks: map[uint64][]group{}}, oldest: s, current: s, segmentSize: segmentSize}
}

// encode adds a version of an entry to the next record, and returns its size there.
func (t *table) encode(id uint64, kind Kind, data []byte, value Value) uint32 {
	start := len(t.pending)
	t.pending = AppendChange(t.pending, id, kind, data, value)
	t.current.unstored = true
	t.encoded++
	return uint32(len(t.pending) - start)
}

func (t *table) encodeDeletion(id uint64) {
	t.pending = append(binary.AppendUvarint(t.pending, id), byte(deleted))
}

func (t *table) put(e *Entry) { t.link(e, t.encode(e.id, e.kind, e.data, e.value)) }

func (t *table) delete(e *Entry) {
	t.encodeDeletion(e.id)
	t.unlink(e)
	e.value = nil
}

// link moves an entry to the end of the list and into the current segment.
func (t *table) link(e *Entry, size uint32) {
	if e.segment != nil {
		t.unlink(e)
	}
	e.previous = t.last
	if t.last == nil {
		t.first = e
	} else {
		t.last.next = e
	}
	t.last = e
	e.segment = t.current
	e.size = size
	t.count(t.current, 1, int64(size))
}

func (t *table) unlink(e *Entry) {
	if e.previous == nil {
		t.first = e.next
	} else {
		e.previous.next = e.next
	}
	if e.next == nil {
		t.last = e.previous
	} else {
		e.next.previous = e.previous
	}
	t.count(e.segment, -1, -int64(e.size))
	e.segment = nil
	e.previous = nil
	e.next = nil
}

// enter records a paged entry in the current segment. Call leave first for its earlier version, if any.
func (t *table) enter(r Ref, references int) {
	t.index.set(r.ID, location{t.current, references})
	t.current.paged++
	t.paged++
	t.count(t.current, 1, int64(r.Size))
}

// leave takes a version of a paged entry out of its segment's counts.
func (t *table) leave(s *segment, size uint32) {
	s.paged--
	t.paged--
	t.count(s, -1, -int64(size))
}

// count adjusts a segment's live entries and bytes. It removes a closed segment that has no live entries left.
func (t *table) count(s *segment, entries int, size int64) {
	s.entries += entries
	s.live += size
	t.live += size
	if s == t.current {
		return
	}
	if s.entries > 0 {
		heap.Fix(&t.closed, s.rank)
		return
	}
	s.next.previous = s.previous
	if s.previous == nil {
		t.oldest = s.next
	} else {
		s.previous.next = s.next
	}
	s.previous = nil
	s.next = nil
	heap.Remove(&t.closed, s.rank)
}

// move writes paged entries of a segment again until the record has limit bytes, and returns the changes that are left.
func (t *table) move(s *segment, changes []change, limit int) []change {
	for ; len(changes) > 0 && len(t.pending) < limit; changes = changes[1:] {
		c := changes[0]
		if at := t.index.find(c.id); at.segment == s {
			size := t.encode(c.id, c.kind, c.data, nil)
			t.leave(s, size)
			t.enter(Ref{c.id, size}, at.references)
		}
	}
	return changes
}

// span is the size of the sealed records that are still needed.
func (t *table) span() int64 { return t.end - t.oldest.offset }

// seal returns the current record's content, and starts the next in buffer.
func (t *table) seal(buffer []byte) (data []byte) {
	data = t.pending
	t.pending = buffer
	if len(data) > 0 {
		t.startAfter(data)
	}
	return data
}

func (t *table) startAfter(data []byte) {
	t.end += int64(len(data)) + recordOverhead
	if t.end-t.current.offset >= t.segmentSize {
		t.closeSegment()
	}
}

// closeSegment makes the next record begin a segment. No changes may be pending.
func (t *table) closeSegment() {
	full := t.current
	if full.offset == t.end {
		return
	}
	t.current = &segment{offset: t.end, previous: full}
	full.next = t.current
	heap.Push(&t.closed, full)
	t.count(full, 0, 0)
}

// stored notes the position of a segment's latest record.
func (t *table) stored(s *segment, position uint64) {
	s.first, s.last = cmp.Or(s.first, position), position
	s.unstored = s == t.current && len(t.pending) > 0
}

// replay fills an empty table, and returns the entries that are not paged by kind.
func (t *table) replay(ctx context.Context, log Log) (map[Kind][]*Entry, error) {
	byID := map[uint64]*Entry{}
	err := log.Replay(ctx, func(position uint64, data []byte) error {
		t.stored(t.current, position)
		defer t.startAfter(data)
		return readChanges(position, data, func(c change) { t.apply(c, byID) })
	})
	byKind := map[Kind][]*Entry{}
	for e := t.first; e != nil; e = e.next {
		byKind[e.kind] = append(byKind[e.kind], e)
	}
	for _, entries := range byKind {
		slices.SortFunc(entries, func(a, b *Entry) int { return cmp.Compare(a.id, b.id) })
	}
	return byKind, err
}

// apply replays one change. The size of a paged entry is counted only when Retain claims the entry.
func (t *table) apply(c change, byID map[uint64]*Entry) {
	t.lastID = max(t.lastID, c.id)
	if at := t.index.find(c.id); at.segment != nil {
		t.leave(at.segment, 0)
		t.index.set(c.id, location{})
	}
	switch e := byID[c.id]; {
	case c.kind.paged():
		t.enter(Ref{ID: c.id}, 0)
	case c.kind != deleted:
		if e == nil {
			e = &Entry{id: c.id}
			byID[c.id] = e
		}
		e.kind = c.kind
		e.data = bytes.Clone(c.data)
		t.link(e, c.size)
	case e != nil: // otherwise it was paged, or its record was trimmed
		t.unlink(e)
		delete(byID, c.id)
	}
}

// A change is a version of an entry, or its deletion, as it lies in a record.
type change struct {
	id   uint64
	data []byte
	size uint32
	kind Kind
}

func readChanges(position uint64, record []byte, visit func(change)) error {
	for d := (&Decoder{rest: record}); d.More(); {
		before := len(d.rest)
		id := d.Uint()
		kind := d.Uint()
		c := change{id: id, kind: Kind(kind)}
		valid := d.Require(kind < uint64(kinds))
		if valid && c.kind != deleted {
			length := d.take(4)
			if length != nil {
				c.data = d.take(uint64(binary.BigEndian.Uint32(length)))
			}
		}
		if err := d.Err(); err != nil {
			return fmt.Errorf("%w, in record %d", err, position)
		}
		c.size = uint32(before - len(d.rest))
		visit(c)
	}
	return nil
}
