package stored

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/internal/roomwire"
)

const (
	firstChainedWriter = 1 << 49 // writers from this ID on declare every skipped number (stored(0.3.0))
	markKeys           = 1 << 48 // a writer's key is its ID modulo this, so that no key is an ID
	maxInPosition      = 32
	maxWriters         = 1 << 16
)

// A mark records how far the application has read one writer's entries.
type mark struct {
	last   uint64 // the writer's last entry that the application has
	stored uint64 // the writer's last entry that came from the log; a later snapshot contains it
	exact  bool   // false if a snapshot may contain later entries
}

// freshness detects when a node replays, reorders or silently drops the items of a log with a secret
// (docs/internals/room-log-protocol.md, "Secrets"). It tracks each writer's entry numbers, which the encryption
// authenticates. Without a secret it accepts everything. appendChain is its counterpart in the writer.
type freshness struct {
	envelopes envelopes
	marks     map[uint64]mark
	recent    []uint64 // the keys of the writers to list in a position, most recent last
	complete  bool     // a writer without a mark has no earlier entries
}

// newFreshness extracts the marks from a cursor that was just parsed, and removes them from the cursor.
func newFreshness(e envelopes, c *cursor) freshness {
	f := freshness{envelopes: e, marks: map[uint64]mark{}}
	if e.secret == nil {
		return f
	}
	label, labelled := c.ahead[0]
	valid := labelled && label/2 == c.Index // stored(0.3.0): its snapshots have stale labels
	f.complete = c.Index == 0 || valid && label%2 == 1
	for _, writer := range c.parsed {
		if !labelled || writer >= markKeys {
			f.take(writer, c.ahead[writer], false)
			continue
		}
		if _, early := f.marks[writer]; valid && writer != 0 && !early {
			f.take(writer, c.ahead[writer], true)
		}
		delete(c.ahead, writer)
	}
	return f
}

// open decrypts an entry. ok is false if the entry is unreadable, a duplicate or out of order. missed reports that
// earlier entries of the writer are missing.
func (f *freshness) open(writer, number uint64, entry []byte) (content []byte, missed, ok bool) {
	if content, ok = f.envelopes.openEntry(writer, number, entry); !ok || !f.isNew(writer, number) {
		return nil, false, false
	}
	hole := f.holeBefore(writer, number)
	return content, hole > 0 && hole > f.envelopes.skippedBefore(writer, number, entry, content), true
}

func (f *freshness) isNew(writer, number uint64) bool { return number > f.marks[writer%markKeys].last }

// holeBefore returns how many numbers a new entry must vouch for.
func (f *freshness) holeBefore(writer, number uint64) uint64 {
	m, known := f.marks[writer%markKeys]
	if exact := m.exact || !known && f.complete; !exact || writer < firstChainedWriter {
		return 0
	}
	return number - 1 - m.last
}

// take records that an entry is passed to the application.
func (f *freshness) take(writer, number uint64, stored bool) {
	if f.envelopes.secret == nil {
		return
	}
	key := writer % markKeys
	m := mark{last: number, stored: f.marks[key].stored, exact: true}
	if stored {
		m.stored = number
	}
	f.marks[key] = m
	f.recent = append(slices.DeleteFunc(f.recent, func(other uint64) bool { return other == key }), key)
	f.recent = f.recent[max(0, len(f.recent)-maxInPosition):]
	if len(f.marks) > maxWriters {
		maps.DeleteFunc(f.marks, func(other uint64, _ mark) bool { return !slices.Contains(f.recent, other) })
		f.complete = false
	}
}

// skipped records that the application was told of a gap, which may hide the first entries of any writer.
func (f *freshness) skipped() { f.complete = false }

// restart continues from a snapshot's cursor. It reports false, and keeps its marks, if that would move the reader
// backwards.
func (f *freshness) restart(reader, snapshot *cursor) bool {
	if f.envelopes.secret == nil {
		return true
	}
	if snapshot.Index <= reader.Index {
		return false
	}
	later := newFreshness(f.envelopes, snapshot)
	for key, m := range f.marks {
		if contained, known := later.marks[key]; !known && !later.complete {
			later.marks[key] = mark{last: m.stored, stored: m.stored}
		} else if contained.last < m.stored {
			return false
		}
	}
	*f = later
	return true
}

// position returns the cursor's position with the marks of the most recent writers appended, so that a reader that
// resumes there can continue the checks.
func (f *freshness) position(c *cursor) string {
	room := roomwire.MaxAhead - 1 - len(c.ahead)
	if f.envelopes.secret == nil || c.Index == 0 || room < 1 {
		return c.position()
	}
	listed := f.recent[max(0, len(f.recent)-room):]
	label := 2 * c.Index
	if f.complete && len(listed) == len(f.marks) {
		label++
	}
	text := fmt.Appendf(nil, "%s.0-%d", c.position(), label)
	for _, key := range listed {
		text = fmt.Appendf(text, ".%d-%d", key, f.marks[key].last)
	}
	return string(text)
}
