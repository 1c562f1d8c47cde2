package roomlog

import (
	"cmp"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// This file has the format of a blob's header (docs/internals/data-format.md#offloaded-logs).

const defaultSection = 256

// A section says where a run of batches begins: in the log, in the header, and in the data that follows the header.
type section struct {
	index        uint64
	header, data int
}

// encodeHeader describes a log without its data. If the log has several sections, the header ends with an outline.
// The outline is the list of writers, the log's own fields again, and the sections.
func encodeHeader(l *log) (header journal.Encoder, outline int) {
	first := l.end
	if len(l.batches) > 0 {
		first = l.batches[0].start
	}
	e := encodeHead(nil, l).Uint(first).Uint(uint64(len(l.batches)))
	var sections []section
	data := l.snapshot.size
	for i := range l.batches {
		b := &l.batches[i]
		if i%cmp.Or(l.storage.policy.Section, defaultSection) == 0 {
			sections = append(sections, section{b.start, len(e), data})
		}
		e = b.describe(e)
		data += b.size
	}
	end := section{l.end, len(e), data}
	e = e.Uint(uint64(len(l.writers)))
	for id, w := range l.writers {
		e = e.Uint(id).Uint(w.last).Uint(w.index)
	}
	if len(sections) < 2 {
		return e, 0
	}
	return encodeSections(encodeHead(e, l), append(sections, end)), end.header
}

func encodeHead(e journal.Encoder, l *log) journal.Encoder {
	term := uint64(0)
	if l.running {
		term = l.storage.term
	}
	e = e.Bytes(encodeLog(l)).Uint(term)
	for _, part := range l.snapshot.parts {
		e = e.Strings(part.user).Uint(uint64(part.size))
	}
	return e
}

// describe adds a batch to a header. A count of 0 announces the fields of format 4.
func (b *batch) describe(e journal.Encoder) journal.Encoder {
	e = e.Strings(b.user).Uint(uint64(b.size))
	if b.notices || b.erased != "" {
		e = encodeErasure(e.Uint(0), b.notices, b.erased)
	}
	return e.Uint(b.count).Uint(b.writer).Uint(b.first).Time(b.time).Uint(uint64(b.forOthers))
}

func encodeSections(e journal.Encoder, sections []section) journal.Encoder {
	e = e.Uint(uint64(len(sections)))
	var before section
	for _, s := range sections {
		e = e.Uint(s.index - before.index).Uint(uint64(s.header - before.header)).Uint(uint64(s.data - before.data))
		before = s
	}
	return e
}

// A headerReader decodes a part of a header, and works out where the blocks lie in the blob.
type headerReader struct {
	*journal.Decoder
	offset int    // of the next block
	index  uint64 // before the next batch
	user   string
}

func (r *headerReader) block() block {
	if name := r.Bytes(); string(name) != r.user { // most batches can share the string
		r.user = string(name)
	}
	b := block{user: r.user, size: int(r.Uint()), offset: r.offset}
	r.offset += b.size
	return b
}

func (r *headerReader) batch() batch {
	b := batch{block: r.block(), start: r.index, count: r.Uint()}
	if b.count == 0 {
		b.readErasure(r.Decoder)
		b.count = r.Uint()
	}
	b.writer = r.Uint()
	b.first = r.Uint()
	b.time = r.Time()
	b.forOthers = int(r.Uint())
	r.index = b.end()
	return b
}

// head returns a log without batches and writers.
func (r *headerReader) head(s *storage, x summary) *log {
	fields := journal.NewDecoder(r.Bytes())
	l := readLog(s, fields)
	term := r.Uint()
	l.running = term != 0 && term == s.term
	l.start = x.start
	l.offloaded = &offloaded{location: x.location}
	for i := range l.snapshot.parts {
		l.snapshot.parts[i] = r.block()
		l.snapshot.size += l.snapshot.parts[i].size
	}
	r.Require(fields.Err() == nil && l.id == x.ID)
	return l
}

func (r *headerReader) writers() writers {
	all := writers{}
	for range r.Count() {
		id := r.Uint()
		all[id] = &writer{last: r.Uint(), index: r.Uint()}
	}
	return all
}

// readHeader decodes an offloaded log from its summary and its blob's header. It charges nothing to the budget.
func readHeader(s *storage, x summary, header []byte) (*log, error) {
	r := headerReader{Decoder: journal.NewDecoder(header), offset: x.headerSize}
	l := r.head(s, x)
	r.index = r.Uint()
	for range r.Count() {
		if b := r.batch(); b.end() > l.start {
			l.batches = append(l.batches, b)
			l.entryBytes += b.charge()
			l.hidden += b.hidden()
		}
	}
	l.end = r.index
	l.inBlobs = l.end
	l.writers = r.writers()
	r.Require(r.offset == x.blob.Size && l.entryBytes == x.EntryBytes)
	return l, r.Err()
}

// readOutline decodes an offloaded log without its batches, and its sections. The last section only marks their end.
func readOutline(s *storage, x summary, outline []byte) (*log, []section, error) {
	r := headerReader{Decoder: journal.NewDecoder(outline), offset: x.headerSize}
	writers := r.writers()
	l := r.head(s, x)
	l.writers = writers
	var sections []section
	var at section
	for range r.Count() {
		at.index += r.Uint()
		at.header += int(r.Uint())
		at.data += int(r.Uint())
		sections = append(sections, at)
	}
	l.end = at.index
	r.Require(len(sections) > 1 && at.header == x.outline && x.headerSize+at.data == x.blob.Size)
	return l, sections, r.Err()
}

// readSection decodes the batches of a section, which ends where the next begins.
func readSection(x summary, at, next section, data []byte) (batches []batch, err error) {
	r := headerReader{Decoder: journal.NewDecoder(data), offset: x.headerSize + at.data, index: at.index}
	for r.More() {
		batches = append(batches, r.batch())
	}
	r.Require(r.index == next.index && r.offset == x.headerSize+next.data)
	return batches, r.Err()
}
