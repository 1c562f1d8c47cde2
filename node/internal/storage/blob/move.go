package blob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	stepParts   = 256
	stepBytes   = 1 << 20
	copiesAhead = 16 // parts that are copied at the same time; a cluster then shares their syncs
)

// A partCopy is the result of copying a part.
type partCopy struct {
	part
	copy uint64 // the sequence of the copy
	err  error
}

// move gives parts new sequences, and makes garbage of the old ones. A message is copied as it is, because its checksum
// does not cover the sequence.
func (p *Packer) move(ctx context.Context, parts []part) error {
	for len(parts) > 0 {
		n := 0
		for size := int64(0); n < min(len(parts), stepParts) && size < stepBytes; n++ {
			size += parts[n].size
		}
		err := p.inBatch(ctx, func(b *Batch) error { return p.moveSome(ctx, b, parts[:n]) })
		if err != nil {
			return err
		}
		parts = parts[n:]
	}
	return nil
}

// inBatch takes the Turn lock, begins a Batch and calls use, which must end the Batch.
func (p *Packer) inBatch(ctx context.Context, use func(*Batch) error) error {
	select {
	case p.Turn <- struct{}{}:
		defer func() { <-p.Turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	b, err := p.Store.Begin(ctx)
	if err != nil {
		return err
	}
	return use(b)
}

func (p *Packer) moveSome(ctx context.Context, b *Batch, parts []part) (failure error) {
	copies := b.copyParts(ctx, parts)
	p.Copied()
	p.Owners.Change(func(refs Refs) {
		var old, used []uint64
		for _, c := range copies {
			r := refs.Get(c.owner)
			switch {
			case r.ID != c.blob: // the blob was discarded meanwhile
			case r.parts[c.index] != c.sequence: // another Packer has moved the part
			case errors.Is(c.err, journal.ErrDamaged):
				p.damaged[c.sequence] = true
			case c.err != nil:
				failure = cmp.Or(failure, c.err)
			default:
				r.parts = slices.Clone(r.parts) // readers have the earlier Ref
				r.parts[c.index] = c.copy
				refs.Set(c.owner, r)
				p.Store.failedReads.moved(r)
				old = append(old, c.sequence)
				used = append(used, c.copy)
			}
		}
		p.Store.garbage.add(spansOf(old))
		b.end(used)
	})
	p.Moved()
	return failure
}

func (b *Batch) copyParts(ctx context.Context, parts []part) []partCopy {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	copies := make([]partCopy, len(parts))
	var copiers sync.WaitGroup
	turns := make(chan struct{}, copiesAhead)
	for i, pt := range parts {
		turns <- struct{}{}
		copiers.Go(func() {
			sequence, err := b.copyPart(ctx, pt)
			copies[i] = partCopy{pt, sequence, err}
			if errors.Is(err, context.DeadlineExceeded) { // the other copies would time out too
				cancel()
			}
			<-turns
		})
	}
	copiers.Wait()
	return copies
}

func (b *Batch) copyPart(ctx context.Context, pt part) (uint64, error) {
	attempt, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	message, err := b.store.stream.Get(attempt, pt.sequence)
	if err != nil {
		return 0, err
	}
	if !(Ref{ID: pt.blob}).intact(pt.index, message) {
		return 0, fmt.Errorf("%w: message %d has a wrong checksum", journal.ErrDamaged, pt.sequence)
	}
	return b.put(ctx, b.store.stream.PutInReserve, message)
}

// closeFile fills the last file with garbage, so that NATS starts a new file and can rewrite this one.
func (p *Packer) closeFile(ctx context.Context, f *usedFile) error {
	left := int(FileSize - f.Size)
	overhead := p.Files.Overhead()
	if !p.hasRoom(int64(left), f.live) {
		return nil
	}
	limit, _ := p.Store.stream.Limits()
	filler := make([]byte, min(limit, maxPart))
	return p.inBatch(ctx, func(b *Batch) error {
		defer p.Owners.Change(func(Refs) { b.end(nil) })
		for {
			size := max(min(left-overhead, len(filler)), 1)
			if _, err := b.put(ctx, p.Store.stream.PutInReserve, filler[:size]); err != nil {
				return err
			}
			left -= size + overhead
			if left < MarkerSize {
				return nil
			}
		}
	})
}
