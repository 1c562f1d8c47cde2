package roomlog

import (
	"time"

	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// This file has the formats of an offloaded log (docs/internals/data-format.md#offloaded-logs).

// summaryCost is the memory of an offloaded log without its name and data: an 80-byte journal.Entry, a 32-byte slot in
// a half-full leaf, and the allocator's rounding of the name.
const summaryCost = 80 + 64 + 16

// A summary is the journal entry that remains of an offloaded log. It has all that quotas, retention, deletion and
// listing need. Memory holds only its encoding.
type summary struct {
	Description
	check            string
	whole, tombstone bool
	oldest           time.Time // of the first batch
	start            uint64    // trimming can raise it above the start in the blob's header
	byQuota          charges
	location
}

// A location identifies the blob of a log. The blob holds a header, the parts of the snapshot, and the batches.
type location struct {
	blob       blob.Ref
	headerSize int
}

func summarize(l *log, at location) summary {
	x := summary{
		Description: l.describe(), check: l.check, whole: l.whole, tombstone: l.tombstone, start: l.start,
		byQuota: charges{}, location: at,
	}
	x.byQuota.add(l.snapshot.byQuota)
	if len(l.batches) > 0 {
		x.oldest = l.batches[0].time
	}
	for i := range l.batches {
		x.byQuota.add(l.batches[i].byQuota())
	}
	return x
}

func (x summary) encode() journal.Encoder {
	e := journal.Encoder{}.Strings(x.Room, x.check).Uint(x.ID).Flags(x.whole, x.tombstone)
	e = e.Time(x.Written).Time(x.oldest).Uint(x.start)
	e = e.Uint(uint64(x.Entries)).Uint(uint64(x.EntryBytes)).Uint(uint64(x.SnapshotBytes))
	return x.blob.Encode(x.byQuota.encode(e).Uint(uint64(x.headerSize)))
}

func readSummary(d *journal.Decoder) (x summary) {
	d.Strings(&x.Room, &x.check)
	x.ID = d.Uint()
	x.Secret = x.check != ""
	d.Flags(&x.whole, &x.tombstone)
	x.Written, x.oldest, x.start = d.Time(), d.Time(), d.Uint()
	x.Entries, x.EntryBytes, x.SnapshotBytes = int(d.Uint()), int(d.Uint()), int(d.Uint())
	x.byQuota, x.headerSize = readCharges(d), int(d.Uint())
	x.blob = blob.ReadRef(d)
	return x
}

// count adds the log to the totals and the quotas, or with a sign of -1 subtracts it. Loading and offloading change
// neither.
func (x summary) count(s *storage, sign int) {
	if !x.tombstone {
		s.logs.Add(int64(sign))
		s.offloaded.Add(int64(sign))
	}
	s.bytes.Add(int64(sign * (x.EntryBytes + (&snapshot{size: x.SnapshotBytes}).charge())))
	s.charge(x.byQuota, sign)
}

// due reports what log.retain would do.
func (x summary) due(s *storage, r destinations.RoomLog) (expired, trimmed bool) {
	switch {
	case !r.Trim || x.whole || x.SnapshotBytes > 0:
		return !x.tombstone && s.tooOld(r, x.Written, 0), false
	case x.Entries == 0:
		return s.tooOld(r, x.Written, emptyLifetime), false
	}
	return false, x.EntryBytes > r.MaxBytes || s.tooOld(r, x.oldest, 0)
}

// encodeHeader describes a log without its data.
func encodeHeader(l *log) journal.Encoder {
	term := uint64(0)
	first := l.end
	if l.running {
		term = l.storage.term
	}
	if len(l.batches) > 0 {
		first = l.batches[0].start
	}
	e := journal.Encoder{}.Bytes(encodeLog(l)).Uint(term)
	for _, part := range l.snapshot.parts {
		e = e.Strings(part.user).Uint(uint64(part.size))
	}
	e = e.Uint(first).Uint(uint64(len(l.batches)))
	for _, b := range l.batches {
		e = e.Strings(b.user).Uint(uint64(b.size)).Uint(b.count).Uint(b.writer).Uint(b.first).Time(b.time)
		e = e.Uint(uint64(b.forOthers))
	}
	e = e.Uint(uint64(len(l.writers)))
	for id, w := range l.writers {
		e = e.Uint(id).Uint(w.last).Uint(w.index)
	}
	return e
}

// readHeader decodes an offloaded log from its summary and its blob's header. It charges nothing to the budget.
func readHeader(s *storage, x summary, header []byte) (*log, error) {
	d := journal.NewDecoder(header)
	fields := journal.NewDecoder(d.Bytes())
	l := readLog(s, fields)
	offset := x.headerSize
	user := ""
	next := func() block {
		if name := d.Bytes(); string(name) != user { // most batches can share the string
			user = string(name)
		}
		b := block{user: user, size: int(d.Uint()), offset: offset}
		offset += b.size
		return b
	}
	term := d.Uint()
	l.running = term != 0 && term == s.term
	l.start = x.start
	l.offloaded = &offloaded{location: x.location}
	for i := range l.snapshot.parts {
		l.snapshot.parts[i] = next()
		l.snapshot.size += l.snapshot.parts[i].size
	}
	l.end = d.Uint()
	for range d.Count() {
		b := batch{block: next(), start: l.end, count: d.Uint(), writer: d.Uint(), first: d.Uint(), time: d.Time()}
		b.forOthers, l.end = int(d.Uint()), b.end()
		if l.end > l.start {
			l.batches, l.entryBytes = append(l.batches, b), l.entryBytes+b.charge()
		}
	}
	for range d.Count() {
		id := d.Uint()
		l.writers[id] = &writer{last: d.Uint(), index: d.Uint()}
	}
	d.Require(fields.Err() == nil && l.id == x.ID && offset == x.blob.Size && l.entryBytes == x.EntryBytes)
	return l, d.Err()
}
