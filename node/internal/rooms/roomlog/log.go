package roomlog

import (
	"container/list"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	logCost = 2 << 10 // bytes of memory per log, excluding blocks and writers
	maxRuns = 1024
	// emptyLifetime is how long a log stays after trimming has emptied it, so that the positions in it remain valid.
	emptyLifetime = 30 * 24 * time.Hour
)

// A run is the sequence of appends between two starts of the node. After a backup is restored, new entries reuse
// indexes, but in another run, so a position with a run ID is unambiguous.
type run struct {
	id  uint64
	end uint64 // the run's last index; 0 for the latest run
}

// A log holds one room's entries after the index start, and the snapshot that replaces the earlier ones.
type log struct {
	storage   *storage
	entry     *journal.Entry
	room      string
	check     string // the check value of the room's secret
	id        uint64
	whole     bool // a writer has asked never to trim it
	tombstone bool
	runs      []run
	running   bool // the last run was started by this Store
	written   time.Time

	snapshot   snapshot
	start, end uint64
	batches    []batch // the first one may begin before start
	entryBytes int
	hidden     uint64 // the erased entries and the notices in batches
	writers    writers
	unnumbered uint64 // the writer ID that AppendUnnumbered uses
	shares     shares

	recent  recentBatches
	uploads map[uint64]*upload

	offloaded *offloaded    // nil for a log in the journal
	excerptOf *Description  // set if this is a passing copy of an offloaded log, with only some of its batches
	place     *list.Element // in storage.inJournal
	used      time.Time
	version   int    // rises with each use or change; the offloader detects both by it
	inBlobs   uint64 // no blob, not even a discarded one, has an entry above this index
	returned  bool   // the log has come back to the journal after being offloaded
}

// newLog returns an empty log that is neither stored nor indexed yet.
func newLog(s *storage, room, check string) *log {
	return &log{storage: s, room: room, check: check, id: randomID(), writers: writers{}}
}

// randomID avoids small numbers, which clients use for "no log".
func randomID() uint64 { return 1<<48 + rand.Uint64N(1<<48) }

func (l *log) size() int { return l.snapshot.size + l.entryBytes }

// save writes the log's journal entry, or its summary if blocks are still only in a blob. The caller must have opened a
// journal group.
func (l *log) save() {
	if l.lacks(0) { // an offloaded log was trimmed
		l.storage.set(l.entry, journal.OffloadedLog, summarize(l, l.offloaded.location).encode())
		return
	} else if l.offloaded != nil {
		l.returnToJournal()
	}
	l.entry = l.storage.set(l.entry, journal.RoomLog, encodeLog(l))
}

func (l *log) count(sign int) {
	if !l.tombstone {
		l.storage.logs.Add(int64(sign))
	}
	l.storage.chargeMemory(sign * logCost)
}

// locate returns the index of a position. It reports whether the position is in this log's history, so that the entries
// up to it are those that the client has read. The position may be shifted (see shift.go).
func (l *log) locate(p roomwire.LogPosition) (index uint64, ok bool) {
	if p == (roomwire.LogPosition{}) {
		return 0, true
	}
	found := -1
	for i, r := range slices.Backward(l.runs) {
		if r.id <= p.Run && (found < 0 || r.id > l.runs[found].id) {
			found = i
		}
		if r.id == p.Run {
			break
		}
	}
	if found < 0 {
		return 0, false
	}
	r := l.runs[found]
	index = p.Index + p.Run - r.id
	if index < p.Index || p.Run != r.id && !l.storage.erasures.happened.Load() {
		return 0, false
	}
	return index, index <= r.end || found == len(l.runs)-1 && index <= l.end
}

// trimmable reports whether retention may drop the log's oldest entries. It must not if later entries may depend on
// them.
func (l *log) trimmable(r destinations.RoomLog) bool { return r.Trim && !l.whole && l.snapshot.id == 0 }

func (l *log) append(b roomwire.LogBatch, count uint64, q *roomwire.LogRequest, r destinations.RoomLog) error {
	if last := l.writers.last(b.Writer); last >= b.First+count-1 {
		return nil
	} else if last >= b.First {
		b, count = b.Skip(last+1-b.First), count-(last+1-b.First)
	} else if last+1 < b.First && q.Do == roomwire.LogAppendNext {
		return fmt.Errorf("%w: its next number is %d, not %d", ErrOutOfOrder, last+1, b.First)
	}
	if q.Create && l.end > 0 {
		return ErrExists
	}
	if err := checkSizes(l.check != "", b.Body, r.MaxEntryBytes); err != nil {
		return err
	}
	size := len(b.Body) + blockOverhead
	whole := q.Whole
	if size > r.MaxBytes || l.size()+size > r.MaxBytes && (whole || !l.trimmable(r)) {
		return l.fullError(size, r)
	}
	if q.Limited {
		if err := l.checkShare(b.User, size, r.MaxBytes); err != nil {
			return err
		}
	}
	s := l.storage
	forOthers := othersPart(q, size)
	ticket, err := s.begin(len(b.Body), l.size(), split(b.User, size, forOthers), false)
	if err != nil {
		return err
	}
	defer s.journal.Release()
	if l.lacks(0) { // checked last, so that a refused append copies nothing
		return &notCopied{log: l}
	}
	l.beginWrite(whole)
	added := batch{start: l.end, count: count, writer: b.Writer, first: b.First, time: l.written, forOthers: forOthers}
	added.user = b.User
	added.block = s.add(ticket, added.value(l.entry.ID(), b.Body), b.User)
	l.add(added)
	l.writers.prune(s)
	l.recent.add(s, added, b.Body)
	l.retain(r)
	s.report(l.room, false)
	return nil
}

// checkSizes returns an error if the value of an entry in a batch's body exceeds a limit, unless that is 0.
func checkSizes(sealed bool, body []byte, limit int) error {
	overhead := 1 // the value's form
	if sealed {
		overhead += roomwire.SealOverhead
	}
	for limit > 0 && len(body) > limit {
		var entry []byte
		entry, body, _ = roomwire.CutSized(body)
		if size := len(entry) - overhead; size > limit {
			return fmt.Errorf("%w: it has %d bytes, and the log's maxEntryBytes is %d", ErrEntryTooBig, size, limit)
		}
	}
	return nil
}

// beginWrite prepares the log for further batches. All its blocks must be in the journal, and a group must be open.
func (l *log) beginWrite(whole bool) {
	l.written = time.Now()
	if !l.running || whole && !l.whole || l.offloaded != nil {
		l.whole = l.whole || whole
		l.beginRun()
		l.save()
	}
}

// nextUnnumbered returns the writer ID and entry number for AppendUnnumbered. If the log has forgotten that writer, it
// picks a new ID, because readers may remember the old one's numbers.
func (l *log) nextUnnumbered() (writer, first uint64) {
	if l.writers.last(l.unnumbered) == 0 {
		l.unnumbered = randomID()
	}
	return l.unnumbered, l.writers.last(l.unnumbered) + 1
}

func (l *log) fullError(more int, r destinations.RoomLog) error {
	return fmt.Errorf("%w: it has %d bytes, and %d more exceed its maxBytes of %d; write a snapshot, or delete the log",
		ErrFull, l.size(), more, r.MaxBytes)
}

func (l *log) beginRun() {
	switch {
	case l.running:
		return
	case len(l.runs) == 0:
		l.count(1)
		l.enterJournal()
	default:
		l.runs[len(l.runs)-1].end = l.end
	}
	l.runs = append(l.runs[max(0, len(l.runs)+1-maxRuns):], run{id: randomID()})
	l.running = true
}

func (l *log) add(b batch) {
	l.batches = append(l.batches, b)
	l.end = b.end()
	l.countBatch(&b, 1)
	if !b.notices {
		l.writers.note(l.storage, b.writer, b.first+b.count-1, b.end())
	}
}

// countBatch adds a batch to the log's totals and the quotas, or with a sign of -1 subtracts it.
func (l *log) countBatch(b *batch, sign int) {
	l.entryBytes += sign * b.charge()
	l.shares.count(b, sign)
	l.hidden += uint64(sign) * b.hidden()
	l.storage.charge(b.byQuota(), sign)
}

// entries returns how many entries there are to read after the snapshot.
func (l *log) entries() uint64 {
	if len(l.batches) == 0 {
		return 0
	}
	first := &l.batches[0]
	return l.end - first.start - l.hidden - first.visible(first.start, l.start)
}

// retain trims the log, and reports false if it has expired as a whole.
func (l *log) retain(r destinations.RoomLog) bool {
	expired := func(t time.Time) bool { return l.storage.tooOld(r, t, 0) }
	if !l.trimmable(r) {
		return l.tombstone || !expired(l.written)
	}
	n := 0
	size := l.entryBytes
	for ; n < len(l.batches) && (size > r.MaxBytes || expired(l.batches[n].time)); n++ {
		size -= l.batches[n].charge()
	}
	if n > 0 {
		l.storage.journal.Hold()
		defer l.storage.journal.Release()
		l.storage.erasures.noteDeferred(l.storage)
		l.cut(l.batches[n-1].end())
		l.version++
		if len(l.batches) == 0 || l.offloaded != nil { // otherwise the first batch shows the start
			l.save()
		}
	}
	return len(l.batches) > 0 || !l.storage.tooOld(r, l.written, emptyLifetime)
}

// cut drops the entries up to an index. The caller must have opened a journal group.
func (l *log) cut(index uint64) {
	for l.start = index; len(l.batches) > 0 && l.batches[0].end() <= index; l.batches = l.batches[1:] {
		b := &l.batches[0]
		l.writers.keep(l, b)
		l.storage.drop(&b.block)
		l.countBatch(b, -1)
		*b = batch{}
	}
	if len(l.batches) == 0 {
		l.batches = nil
	}
}

// expireCaches drops old recent batches and stalled uploads, and reports whether any of either are left.
func (l *log) expireCaches(now time.Time, sentToAll uint64) bool {
	// No follower holds on to trimmed entries, or to memory that other clients need.
	if l.snapshot.id == 0 {
		sentToAll = max(sentToAll, l.start)
	}
	if l.storage.budget.Above(shortPercent) {
		sentToAll = math.MaxUint64
	}
	l.recent.expire(l.storage, now, sentToAll)
	l.dropUploads(func(u *upload) bool { return u.stalled(now) })
	return len(l.recent.batches)+len(l.uploads) > 0
}

func (l *log) delete() {
	s := l.storage
	s.journal.Hold()
	defer s.journal.Release()
	l.writers.forgetAll(s)
	l.cut(l.end)
	l.snapshot.drop(s)
	l.dropUploads(func(*upload) bool { return true })
	l.recent.clear(s)
	s.journal.Delete(l.entry)
	l.count(-1)
	l.leaveJournal()
	if l.offloaded != nil {
		l.discardBlob()
	}
	if !l.tombstone {
		s.report(l.room, true)
	}
}
