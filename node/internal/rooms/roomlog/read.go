package roomlog

import (
	"context"
	"errors"
	"slices"
	"sort"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
)

const pageBytes = 1 << 20 // a page ends with the batch that reaches this size

// A page is the answer to a read or fetch, with copies of its blocks, whose data may still be on the disk.
type page struct {
	answer  roomwire.LogAnswer
	batches []batch
	part    *block
	blob    blob.Ref // of an offloaded log
}

// Read serves a read or a fetch. It may wait for the disk. Before it does, it calls reserve with the size of the
// payload, and it calls reserve again if the log changes meanwhile.
func (s *Store) Read(q *roomwire.LogRequest, reserve func(bytes int) error) (roomwire.LogAnswer, []byte, error) {
	for {
		p, err := s.page(q)
		if err != nil {
			return roomwire.LogAnswer{}, nil, err
		}
		blocks, size := p.blocks()
		if err := reserve(size); err != nil {
			return roomwire.LogAnswer{}, nil, err
		}
		if complete, err := s.loader.fill(q.Room, p.blob, blocks); err != nil {
			return roomwire.LogAnswer{}, nil, err
		} else if complete {
			return p.answer, p.payload(size), nil
		}
	}
}

func (s *Store) page(q *roomwire.LogRequest) (*page, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, err := s.open(q)
	p := &page{answer: s.answer(l, q.Room)}
	if l != nil && l.offloaded != nil {
		p.blob = l.offloaded.blob
	}
	switch {
	case err != nil:
	case q.Do == roomwire.LogFetch:
		err = p.fetch(l, q)
	case l != nil:
		p.read(l, q)
	}
	return p, err
}

func (p *page) fetch(l *log, q *roomwire.LogRequest) error {
	switch {
	case l == nil || l.snapshot.id != q.Snapshot:
		return ErrReplaced
	case q.Offset < 0 || q.Offset >= l.snapshot.size || q.Offset%roomwire.SnapshotPart != 0:
		return errors.New("no part of the snapshot begins at this offset")
	}
	p.part = new(l.snapshot.parts[q.Offset/roomwire.SnapshotPart])
	return nil
}

func (p *page) read(l *log, q *roomwire.LogRequest) {
	a := &p.answer
	from := l.batches
	size := 0
	a.Run, a.Index, a.End = l.runs[len(l.runs)-1].id, max(q.Index, l.start), l.end
	if l.recent.follow(q.Index) && (q.Run != 0 || l.start == 0) { // a new reader should get the snapshot
		a.Index = q.Index
		from = l.recent.batches
	} else if q.Index < l.snapshot.index {
		a.Snapshot = l.snapshot.id
		p.part = new(l.snapshot.parts[0])
		size = p.part.size
		if !q.Tail || len(l.snapshot.parts) > 1 {
			return
		}
	}
	from = from[sort.Search(len(from), func(i int) bool { return from[i].end() > a.Index }):]
	n := 0
	for ; n < len(from) && size < pageBytes && size+from[n].size <= roomwire.MaxLogBatch; n++ {
		size += from[n].charge() + len(from[n].user)
	}
	p.batches = slices.Clone(from[:n])
	if q.Marks && n == len(from) {
		a.Marks = l.writers.marks()
	}
}

func (p *page) blocks() (blocks []*block, size int) {
	if p.part != nil {
		blocks = []*block{p.part}
		size = p.part.size
	}
	for i := range p.batches {
		b := &p.batches[i].block
		blocks = append(blocks, b)
		size += b.charge() + len(b.user)
	}
	return blocks, size
}

func (p *page) payload(size int) []byte {
	if p.part != nil && len(p.batches) == 0 {
		return p.part.data
	}
	out := make([]byte, 0, size)
	if p.part != nil {
		out = append(out, p.part.data...)
	}
	for _, b := range p.batches {
		whole := roomwire.LogBatch{Writer: b.writer, First: b.first, User: b.user, Body: b.data}
		rest := whole.Skip(max(p.answer.Index, b.start) - b.start)
		out = rest.Append(out)
	}
	return out
}

// Await returns when a read would find something after its position or fail, or when ctx ends.
func (s *Store) Await(ctx context.Context, q *roomwire.LogRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l, err := s.open(q); err != nil || l != nil && l.end > q.Index {
		return
	}
	w := s.waits.join(q.Room)
	s.mu.Unlock()
	select {
	case <-w.changed:
	case <-ctx.Done():
	}
	s.mu.Lock()
	s.waits.leave(q.Room, w)
}

// waits holds the readers that wait for a change, by room. The room need not have a log yet.
type waits map[string]*wait

type wait struct {
	changed chan struct{}
	readers int
}

func (all waits) join(room string) *wait {
	if all[room] == nil {
		all[room] = &wait{changed: make(chan struct{})}
	}
	all[room].readers++
	return all[room]
}

func (all waits) leave(room string, w *wait) {
	w.readers--
	if w.readers == 0 && all[room] == w {
		delete(all, room)
	}
}

func (all waits) wake(room string) {
	if w := all[room]; w != nil {
		close(w.changed)
		delete(all, room)
	}
}
