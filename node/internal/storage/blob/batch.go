package blob

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const maxPart = 512 << 10

// A Batch is a set of blobs that are written concurrently, and then kept or discarded in one group of the journal.
type Batch struct {
	store *Store
	after uint64 // Store.mark when the Batch began

	mu      sync.Mutex
	highest uint64
}

// Begin starts a Batch. The first one creates the stream, and only then raises the journal's format.
func (s *Store) Begin(ctx context.Context) (*Batch, error) {
	if err := s.Verify(ctx); err != nil {
		return nil, err
	}
	if !s.created {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if err := s.stream.Create(attempt); err != nil {
			return nil, fmt.Errorf("create %v: %w", s.stream, err)
		}
		if err := s.verify(ctx); err != nil {
			return nil, err
		}
		if err := s.journal.Sync(); err != nil { // without a mark, the next owner would not look for garbage
			return nil, err
		}
		s.created = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Batch{store: s, after: s.mark, highest: s.mark}, nil
}

// End keeps the given blobs, and lists the Batch's other messages as garbage. Call it in the journal's group that
// stores the references to the kept blobs.
func (b *Batch) End(kept []Ref) {
	var used []uint64
	for _, r := range kept {
		b.store.count(r, 1)
		used = append(used, r.parts...)
	}
	b.end(used)
}

func (b *Batch) end(used []uint64) {
	s := b.store
	slices.Sort(used)
	unused := spans{}
	next := b.after + 1
	for _, sequence := range used {
		unused = unused.add(next, sequence-1)
		next = sequence + 1
	}
	s.garbage.add(unused.add(next, b.highest))
	s.created = s.created && !s.needsVerify.Load()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(used) > 0 {
		s.highest = max(s.highest, slices.Max(used))
	}
	if b.highest > b.after {
		s.setMark(b.highest)
	}
}

// put stores a message with one of the stream's methods.
func (b *Batch) put(
	ctx context.Context, put func(context.Context, []byte) (uint64, error), message []byte,
) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s := b.store
	sequence, err := put(ctx, message)
	if err != nil {
		s.needsVerify.Store(true)
		return 0, fmt.Errorf("write to %v: %w", s.stream, err)
	} else if sequence <= b.after {
		s.needsVerify.Store(true)
		return 0, fmt.Errorf("%v has gone back to number %d", s.stream, sequence)
	}
	s.usage.wrote(message)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.highest = max(b.highest, sequence)
	return sequence, nil
}

// A Writer stores one blob. The Writers of a Batch may run at the same time.
type Writer struct {
	batch   *Batch
	ref     Ref
	message []byte // the next part
	written int
}

// NewWriter returns a Writer for a blob of that size, or the Admission's error if there is no room.
func (b *Batch) NewWriter(size int) (*Writer, error) {
	if _, err := b.store.admission.Admit(journal.Request{Disk: size}); err != nil {
		return nil, err
	}
	limit, _ := b.store.stream.Limits()
	r := Ref{ID: rand.Uint64(), Size: size, partSize: min(limit-checksumSize, maxPart, size)}
	return &Writer{batch: b, ref: r, message: make([]byte, checksumSize, checksumSize+r.partSize)}, nil
}

// Write adds data. The blob is stored when its last byte has been written.
func (w *Writer) Write(ctx context.Context, data []byte) error {
	for len(data) > 0 {
		n := min(len(data), cap(w.message)-len(w.message))
		w.message = append(w.message, data[:n]...)
		data = data[n:]
		w.written += n
		if len(w.message) == cap(w.message) || w.written == w.ref.Size {
			if err := w.flush(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *Writer) flush(ctx context.Context) error {
	b := w.batch
	binary.BigEndian.PutUint32(w.message, w.ref.checksum(len(w.ref.parts), w.message[checksumSize:]))
	sequence, err := b.put(ctx, b.store.stream.Put, w.message)
	if err != nil {
		return err
	}
	w.ref.parts = append(w.ref.parts, sequence)
	w.message = w.message[:checksumSize]
	return nil
}

// Ref returns the blob, once it is stored.
func (w *Writer) Ref() Ref { return w.ref }
