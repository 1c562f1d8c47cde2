package roomlog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// This file encodes and restores the journal entries of logs (docs/internals/data-format.md).

func encodeLog(l *log) journal.Encoder {
	e := journal.Encoder{}.Strings(l.room, l.check).Uint(l.id).Flags(l.whole).Time(l.written).Uint(l.start)
	e = e.Uint(uint64(len(l.runs)))
	for _, r := range l.runs {
		e = e.Uint(r.id).Uint(r.end)
	}
	e = e.Uint(l.snapshot.id).Uint(uint64(len(l.snapshot.parts)))
	for _, part := range l.snapshot.parts {
		e = e.Uint(part.ref.ID)
	}
	return l.snapshot.byQuota.encode(e.Flags(l.tombstone, l.snapshot.checked))
}

func (c charges) encode(e journal.Encoder) journal.Encoder {
	keys := c.keys()
	e = e.Uint(uint64(len(keys)))
	for _, a := range keys {
		e = e.Strings(a.User).Flags(a.ForOthers).Uint(uint64(c[a]))
	}
	return e
}

func readCharges(d *journal.Decoder) charges {
	c := charges{}
	for range d.Count() {
		var a journal.QuotaKey
		d.Strings(&a.User)
		d.Flags(&a.ForOthers)
		c[a] = int(d.Uint())
	}
	return c
}

// readLog decodes a RoomLog entry. The parts of the resulting snapshot have only their IDs.
func readLog(s *storage, d *journal.Decoder) *log {
	l := &log{storage: s, writers: writers{}}
	d.Strings(&l.room, &l.check)
	l.id = d.Uint()
	d.Flags(&l.whole)
	l.written, l.start = d.Time(), d.Uint()
	for range d.Count() {
		l.runs = append(l.runs, run{d.Uint(), d.Uint()})
	}
	l.snapshot.id = d.Uint()
	if l.snapshot.id != 0 {
		l.snapshot.index = l.start
	}
	for range d.Count() {
		l.snapshot.parts = append(l.snapshot.parts, block{ref: journal.Ref{ID: d.Uint()}})
	}
	if d.More() {
		d.Flags(&l.tombstone, &l.snapshot.checked)
		l.snapshot.byQuota = readCharges(d)
	}
	d.Require(len(l.runs) > 0 && (l.snapshot.id != 0) == (len(l.snapshot.parts) > 0))
	return l
}

func encodeWriter(log, id uint64, w *writer) journal.Encoder {
	return journal.Encoder{}.Uint(log).Uint(id).Uint(w.last).Uint(w.index)
}

func encodePart(log uint64, user string) journal.Encoder {
	return journal.Encoder{}.Uint(log).Strings(user).Uint(0)
}

func encodeBatch(log uint64, b *batch) journal.Encoder {
	e := journal.Encoder{}.Uint(log).Strings(b.user).Uint(b.count)
	return e.Uint(b.start).Uint(b.writer).Uint(b.first).Time(b.time)
}

// A blockValue is a RoomBlock entry to encode: the fields from encodePart or encodeBatch, the data, and the optional
// fields of a batch.
type blockValue struct {
	fields, data []byte
	forOthers    int
	notices      bool
	erased       bitmap
}

// value returns the RoomBlock entry of a batch that has this data.
func (b *batch) value(log uint64, data []byte) blockValue {
	return blockValue{encodeBatch(log, b), data, b.forOthers, b.notices, b.erased}
}

func (v blockValue) AppendTo(b []byte) []byte {
	e := journal.Encoder(append(b, v.fields...)).Bytes(v.data)
	erasure := v.notices || v.erased != ""
	if v.forOthers > 0 || erasure {
		e = e.Uint(uint64(v.forOthers))
	}
	if erasure {
		e = encodeErasure(e, v.notices, v.erased)
	}
	return e
}

// encodeErasure adds the fields of format 4 to a batch.
func encodeErasure(e journal.Encoder, notices bool, erased bitmap) journal.Encoder {
	return e.Flags(notices).Strings(string(erased))
}

func (b *batch) readErasure(d *journal.Decoder) {
	d.Flags(&b.notices)
	b.erased = bitmap(d.Bytes())
}

// A storedBlock is a decoded RoomBlock entry: a batch or, if count is 0, a part of a snapshot.
type storedBlock struct {
	batch
	log uint64
}

func readBlock(d *journal.Decoder) (b storedBlock) {
	b.log = d.Uint()
	d.Strings(&b.user)
	b.count = d.Uint()
	if b.count > 0 {
		b.start, b.writer, b.first, b.time = d.Uint(), d.Uint(), d.Uint(), d.Time()
	}
	b.data = d.Bytes()
	b.size = len(b.data)
	if d.More() {
		b.forOthers = int(d.Uint())
	}
	if d.More() {
		b.readErasure(d)
	}
	d.Require(b.size > 0)
	return b
}

// restoreSummaries adds the offloaded logs to an index, and returns the IDs of their journal entries.
func restoreSummaries(s *storage, to *index) (ids []uint64, err error) {
	for _, e := range s.journal.Recovered(journal.OffloadedLog) {
		d := e.Fields()
		x := readSummary(d)
		if !d.Require(s.blobs != nil) {
			return nil, d.Err()
		}
		x.count(s, 1)
		s.blobs.Retain(x.blob)
		to.add(x.Room).unload(s, e)
		ids = append(ids, e.ID())
	}
	return ids, nil
}

// restore rebuilds the logs in the journal. It ignores the limits, which may have been lowered, because confirmed data
// must not be lost. offloaded is the result of restoreSummaries.
func restore(s *storage, offloaded []uint64) (map[uint64]*log, error) {
	logs := map[uint64]*log{}
	for _, e := range s.journal.Recovered(journal.RoomLog) {
		d := e.Fields()
		l := readLog(s, d)
		if l.room == markerRoom {
			if err := s.erasures.restoreMarker(e, l, d); err != nil {
				return nil, err
			}
			continue
		}
		l.entry, logs[e.ID()] = e, l
		if d.Err() != nil {
			return nil, d.Err()
		}
		l.count(1)
	}
	for _, e := range s.journal.Recovered(journal.RoomWriter) {
		d := e.Fields()
		l, id, last, index := logs[d.Uint()], d.Uint(), d.Uint(), d.Uint()
		if !d.Require(l != nil) {
			return nil, d.Err()
		}
		l.writers.note(s, id, last, index).entry = e
	}
	if len(logs) == 0 { // saves a node without logs another pass over its messages
		return nil, nil
	}
	batches := map[*log][]batch{}
	err := s.journal.Recover(journal.RoomBlock, func(items []journal.Item) error {
		for _, item := range items {
			d := item.Fields()
			b := readBlock(d)
			l := logs[b.log]
			if _, found := slices.BinarySearch(offloaded, b.log); found {
				continue // left by an unfinished copy or upload
			}
			if !d.Require(l != nil) {
				return d.Err()
			}
			b.ref = item.Ref
			b.data = nil
			if b.count > 0 {
				batches[l] = append(batches[l], b.batch)
			} else if !l.snapshot.restorePart(b.block) {
				continue // left by an unfinished upload
			}
			s.journal.Retain(b.ref)
			s.count(&b.block, 1)
		}
		return nil
	})
	for _, l := range logs {
		l.snapshot.restoreCharges(s)
		if err != nil {
			continue
		}
		complete := l.restoreBatches(batches[l])
		if !complete {
			err = fmt.Errorf("%w: a part of the log of the room %q is missing", journal.ErrDamaged, l.room)
		}
	}
	return logs, err
}

func (x *snapshot) restorePart(b block) bool {
	i := slices.IndexFunc(x.parts, func(part block) bool { return part.ref.ID == b.ref.ID })
	if i >= 0 {
		x.parts[i], x.size = b, x.size+b.size
	}
	return i >= 0
}

// restoreCharges charges a restored snapshot to the quotas. A snapshot stored by version 0.3.0 lists no charges, and is
// charged to the user who uploaded it. stored(0.3.0)
func (x *snapshot) restoreCharges(s *storage) {
	if x.byQuota == nil && len(x.parts) > 0 {
		x.byQuota = split(x.parts[0].user, x.charge(), 0)
	}
	s.charge(x.byQuota, 1)
}

// restoreBatches adds the recovered batches in order, and reports whether the log is complete.
func (l *log) restoreBatches(batches []batch) bool {
	slices.SortFunc(batches, func(a, b batch) int { return cmp.Compare(a.start, b.start) })
	l.end = l.start
	if len(batches) > 0 {
		l.end = batches[0].start
		if l.snapshot.id == 0 {
			l.start = l.end
		}
	}
	complete := l.end <= l.start && !slices.ContainsFunc(l.snapshot.parts, func(b block) bool { return b.size == 0 })
	for _, b := range batches {
		complete = complete && b.start == l.end
		l.add(b)
		if b.time.After(l.written) {
			l.written = b.time
		}
	}
	l.writers.prune(l.storage)
	l.inBlobs = l.end
	return complete && l.end >= l.start
}
