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
	outline    int // the offset of the outline in the header; 0 if the header has none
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
	e = x.blob.Encode(x.byQuota.encode(e).Uint(uint64(x.headerSize)))
	if x.outline > 0 {
		e = e.Uint(uint64(x.outline))
	}
	return e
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
	if d.More() {
		x.outline = int(d.Uint())
	}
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
	case x.oldest.IsZero():
		return s.tooOld(r, x.Written, emptyLifetime), false
	}
	return false, x.EntryBytes > r.MaxBytes || s.tooOld(r, x.oldest, 0)
}
