package blob

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// maxIdleRounds is how often a Scrub waits for NATS to remove files before it gives up.
const maxIdleRounds = 20

// A Scrub removes the blobs that were discarded before its first Run from the files of every copy of the stream. It
// empties each file that has a deleted message, and ends when the copies no longer list those files.
type Scrub struct {
	packer Packer
	// dirty has, by copy, the sequences of its files that had deleted messages when the copy was first listed. Files
	// that get holes later do not count: the copies' boundaries differ, so each move would call for further ones.
	dirty  map[string]spans
	padded bool
}

// NewScrub returns a Scrub that moves parts as p does, and may run beside it.
func NewScrub(p Packer) *Scrub {
	p.damaged = map[uint64]bool{}
	return &Scrub{packer: p, dirty: map[string]spans{}}
}

// Run returns nil when all copies are clean. After an error, such as that of an absent copy, a later call continues.
func (s *Scrub) Run(ctx context.Context) error {
	s.packer.Store.scrubbing.Store(true)
	defer s.packer.Store.scrubbing.Store(false)
	for idle := 0; idle < maxIdleRounds; {
		left, err := s.survey(ctx)
		if err != nil {
			return err
		}
		if !s.padded || left.last && idle == 0 {
			if err := s.pad(ctx); err != nil {
				return err
			}
		}
		if left.files == 0 {
			return left.absence
		}
		moved, err := s.moveOut(ctx, left.sequences)
		if err != nil {
			return err
		}
		if !moved {
			idle++
		}
		if err := sleep.For(ctx, RewriteInterval/3); err != nil {
			return err
		}
	}
	return errors.New("files with deleted logs remain; one may have a damaged part")
}

// remains is what a Scrub still has to remove.
type remains struct {
	files     int
	sequences spans // of those files, in no order
	last      bool  // NATS is still writing one of them
	absence   error // set if a copy has not been seen clean, and did not answer
}

func (s *Scrub) survey(ctx context.Context) (left remains, err error) {
	p := &s.packer
	// The Batch waits for one in progress, which may be writing old data, and lists as garbage what others have left.
	if err := p.inBatch(ctx, func(*Batch) error { return nil }); err != nil {
		return left, err
	}
	copies, total, err := p.Files.ListCopies(ctx)
	if err != nil {
		return left, err
	}
	for _, name := range slices.Sorted(maps.Keys(copies)) {
		files := copies[name]
		if _, known := s.dirty[name]; !known {
			s.dirty[name] = newSurvey(files, p.parts).dirty()
		}
		s.dirty[name] = left.add(files, s.dirty[name])
	}
	absent := total - len(s.dirty)
	for name, dirty := range s.dirty {
		if _, listed := copies[name]; !listed && len(dirty) > 0 {
			absent++
		}
	}
	if absent > 0 {
		left.absence = fmt.Errorf("%d of the members are away or not up to date", absent)
	}
	return left, nil
}

// add counts the files of one copy that have dirty sequences, and returns the dirty spans that are still in a file.
func (r *remains) add(files []File, dirty spans) (kept spans) {
	for i, f := range files {
		overlaps := func(span [2]uint64) bool { return f.First <= span[1] && f.Last >= span[0] }
		at := slices.IndexFunc(dirty, overlaps)
		if f.First == 0 || at < 0 {
			continue
		}
		r.files++
		r.sequences = append(r.sequences, [2]uint64{f.First, f.Last})
		r.last = r.last || i == len(files)-1
		kept = append(kept, dirty[at])
	}
	return kept
}

// dirty returns the sequences of each file that has deleted messages.
func (s *survey) dirty() (list spans) {
	for _, f := range s.files {
		if f.gain() > 0 {
			list = append(list, [2]uint64{f.First, f.Last})
		}
	}
	return list
}

// pad fills a file with garbage that cannot be compressed. Each copy then writes to a new file, and so does its Raft
// log, whose earlier files go with its next snapshot.
func (s *Scrub) pad(ctx context.Context) error {
	p := &s.packer
	if err := s.awaitQuota(ctx); err != nil {
		return err
	}
	if !p.hasRoom(FileSize, 0) {
		return journal.ErrDiskFull
	}
	limit, _ := p.Store.stream.Limits()
	padding := make([]byte, min(limit, maxPart))
	rand.Read(padding)
	defer p.Store.usage.scrubbed()
	return p.inBatch(ctx, func(b *Batch) error {
		defer p.Owners.Change(func(Refs) { b.end(nil) })
		for left := FileSize; left > 0; left -= len(padding) + p.Files.Overhead() {
			if _, err := b.put(ctx, p.Store.stream.PutInReserve, padding); err != nil {
				return err
			}
		}
		s.padded = true
		return nil
	})
}

// moveOut moves the parts that have these sequences, about a file at a time, and reports whether there were any.
func (s *Scrub) moveOut(ctx context.Context, sequences spans) (moved bool, err error) {
	p := &s.packer
	parts := s.partsIn(sequences)
	for rest := parts; len(rest) > 0; {
		n := 0
		size := int64(0)
		for ; n < len(rest) && size < FileSize; n++ {
			size += rest[n].size + summaryRoom
		}
		if err := s.awaitQuota(ctx); err != nil {
			return false, err
		}
		if !p.hasRoom(size, FileSize/2) {
			return false, journal.ErrDiskFull
		}
		err := p.move(ctx, rest[:n])
		p.Store.usage.scrubbed()
		if err != nil {
			return false, err
		}
		if err := s.awaitDeletions(ctx); err != nil {
			return false, err
		}
		rest = rest[n:]
	}
	return len(parts) > 0, s.awaitDeletions(ctx)
}

// awaitQuota gives NATS and the Packer time to free files while the quota is exceeded. The scrub then goes on anyway,
// because the logs alone may take that much.
func (s *Scrub) awaitQuota(ctx context.Context) error {
	p := &s.packer
	for range 2 {
		if err := p.measure(ctx); err != nil || p.Store.journal.Room().Quota >= 0 {
			return err
		}
		if err := sleep.For(ctx, RewriteInterval); err != nil {
			return err
		}
	}
	return nil
}

// partsIn returns the movable parts that have these sequences, in their order.
func (s *Scrub) partsIn(sequences spans) (parts []part) {
	slices.SortFunc(sequences, func(a, b [2]uint64) int { return cmp.Compare(a[0], b[0]) })
	for pt := range s.packer.parts {
		parts = append(parts, pt)
	}
	slices.SortFunc(parts, func(a, b part) int { return cmp.Compare(a.sequence, b.sequence) })
	var kept []part
	for _, pt := range parts {
		for len(sequences) > 0 && sequences[0][1] < pt.sequence {
			sequences = sequences[1:]
		}
		if len(sequences) > 0 && sequences[0][0] <= pt.sequence && !s.packer.damaged[pt.sequence] {
			kept = append(kept, pt)
		}
	}
	return kept
}

// awaitDeletions waits until the garbage listed so far is deleted.
func (s *Scrub) awaitDeletions(ctx context.Context) error {
	garbage := &s.packer.Store.garbage
	for done, goal := garbage.progress(); done < goal; done, _ = garbage.progress() {
		if err := sleep.For(ctx, lookInterval/10); err != nil {
			return err
		}
	}
	return nil
}
