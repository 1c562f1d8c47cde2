package roomlog

import (
	"errors"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/blob/blobtest"
)

// A modelEntry is one index of a log: an entry, or the notice that the entry with its ID was erased.
type modelEntry struct {
	text           string // as it was appended
	writer, number uint64
	time           time.Time
	erased, notice bool
	proof          string
}

func userOf(writer uint64) string { return []string{"bob", "alice"}[writer%2] }

func (e modelEntry) id() string { return roomwire.FormatEntryID(e.writer, e.number) }

func (e modelEntry) hidden() bool { return e.erased || e.notice }

// shown is the entry as a view has it.
func (e modelEntry) shown() string {
	switch {
	case e.notice:
		return "notice" + e.proof
	case e.erased:
		return "erased" + e.proof
	}
	return e.text
}

func (l modelLog) erasedBytes() (n int) {
	for _, e := range l.entries {
		if e.erased {
			n += len(e.text)
		}
	}
	return n
}

func countVisible(entries []modelEntry) int {
	return len(slices.DeleteFunc(slices.Clone(entries), modelEntry.hidden))
}

// compare checks that a view has exactly the log's indexes up to end. Only a read of the last entries may skip some.
func (m *model) compare(v view, l modelLog, end uint64, maySkip bool) {
	if v.start+uint64(len(v.entries)) != end {
		m.t.Fatalf("got %.6q after %d, want all up to %d", v.entries, v.start, end)
	}
	for i, e := range l.entries[v.start:end] {
		if v.entries[i] == "skipped" && maySkip && (e.notice && v.snapshot == "" || e.erased && m.check == "") {
			continue
		}
		wrongTime := !e.notice && e.time.Sub(v.times[i]).Abs() > time.Millisecond
		if v.entries[i] != e.shown() || v.ids[i] != e.id() || wrongTime {
			m.t.Fatalf("got %q with the ID %s at %v, want %+v", v.entries[i], v.ids[i], v.times[i], e)
		}
	}
}

// startOf returns the index after which a log has entries, which trimming decides.
func (m *model) startOf(room string) uint64 {
	v := m.read(room)
	m.confirmed = len(m.history) - 1
	return v.start
}

// readBackwards pages from the end to the start. The pages must add up to the log.
func (m *model) readBackwards(room string) {
	l := m.logs()[room]
	var at roomwire.LogPosition
	end := uint64(len(l.entries))
	for kind := "last"; ; kind = "older" {
		wanted := 1 + m.random.IntN(20)
		v, err := m.tryReadLast(room, at, wanted)
		check(m.t, err)
		m.seen[kind]++
		m.mu.Lock()
		if m.outlines.byRoom[room] != nil {
			m.seen["outline"]++
		}
		m.mu.Unlock()
		m.compare(v, l, end, true)
		got := countVisible(l.entries[v.start:end])
		if got > wanted || v.partial && (got != wanted || l.entries[v.start].hidden() || v.snapshot != "") {
			m.t.Fatalf("asked for %d entries up to %d, and got %d after %d", wanted, end, got, v.start)
		}
		if !v.partial {
			if v.start != m.startOf(room) || v.snapshot != l.snapshot {
				m.t.Fatalf("the pages end at %d, with the snapshot %.9q", v.start, v.snapshot)
			}
			return
		}
		end = v.start
		at = roomwire.LogPosition{Run: v.end.Run, Index: end}
	}
}

// eraseSome tries to erase one of so many last entries, or all of its user.
func (m *model) eraseSome(room string, among int) {
	l := m.logs()[room]
	if len(l.entries) == 0 {
		return
	}
	start := m.startOf(room)
	if m.random.IntN(2) == 0 && m.stream != nil { // lets the log close again
		m.record(m.logs())
		time.Sleep(3 * modelIdle)
		m.record(m.logs())
	}
	target := l.entries[len(l.entries)-1-m.random.IntN(min(len(l.entries), among))]
	q := roomwire.LogRequest{Room: room, Writer: target.writer, First: target.number}
	by := Eraser{User: userOf(m.random.Uint64N(2)), Manages: m.random.IntN(3) == 0}
	proof := ""
	if by.Manages && m.random.IntN(4) == 0 {
		q = roomwire.LogRequest{Room: room, User: userOf(target.writer)}
	} else if m.check != "" && (!by.Manages || m.random.IntN(2) == 0) {
		q.Check = m.check
		proof = "p"
	}
	after, want := l.without(start, &q, proof)
	a, err := m.Erase(m.t.Context(), &q, by, []byte(proof))
	switch changes := len(after.entries) > len(l.entries); {
	case l.snapshot != "":
		m.seen["not erasable"]++
		fails(m.t, err, ErrNotErasable)
	case changes && !by.Manages && by.User != userOf(target.writer):
		m.seen["not the author"]++
		fails(m.t, err, ErrNotAuthor)
	case errors.Is(err, ErrDiskFull) && m.disk.Full.Load():
	case err != nil || a.Erased != want || a.Info.Entries != countVisible(after.entries[start:]):
		m.t.Fatalf("%+v has erased %d and left %d, want %d: %v", q, a.Erased, a.Info.Entries, want, err)
	case changes:
		m.seen[map[bool]string{true: "erased", false: "erased a user"}[q.User == ""]]++
		m.set(room, after)
	}
}

// without returns the log after an erasure, and the count in its answer.
func (l modelLog) without(start uint64, q *roomwire.LogRequest, proof string) (_ modelLog, count int) {
	l.entries = slices.Clone(l.entries)
	for i := int(start); i < len(l.entries); i++ {
		e := &l.entries[i]
		named := e.writer == q.Writer && e.number == q.First
		if e.notice || !named && (userOf(e.writer) != q.User || e.erased) {
			continue
		}
		count++
		if !e.erased {
			e.erased = true
			e.proof = proof
			l.entries = append(l.entries, modelEntry{writer: e.writer, number: e.number, notice: true, proof: proof})
		}
	}
	return l, count
}

// checkScrubbed searches the disk for the erased entries, once they have had their time.
func (m *model) checkScrubbed() {
	if m.disk == nil {
		return
	}
	if m.stream != nil {
		m.stream.SetFault(nil)
	}
	time.Sleep(3 * time.Minute)
	synctest.Wait()
	for _, room := range modelRooms {
		for _, e := range m.logs()[room].entries {
			if !e.erased {
				continue
			}
			m.seen["scrubbed"]++
			mark := []byte(strings.TrimRight(e.text, "x"))
			if m.disk.Contains(mark) || m.stream != nil && (blobtest.Files{Stream: m.stream}).Contains(mark) {
				m.t.Fatalf("%s is still on the disk; in the journal: %v", mark, m.disk.Contains(mark))
			}
		}
	}
}
