package journal

import "context"

// PadSize is how many bytes Log.Pad writes.
const PadSize = 4 << 20

// A scrub is one call of Scrub. It ends a segment, pads the log, moves all earlier segments, and trims them.
type scrub struct {
	begun bool
	end   int64 // the offset of the padding
	done  chan error
}

// Scrub removes from the disk all that was deleted or replaced before the call. It writes every live entry again, so
// it takes as long as that does. It fails with ErrDiskFull if there is no room for the padding. Calls must not
// overlap.
func (j *Journal) Scrub(ctx context.Context) error {
	// A replica writes the padding to its Raft log too, and compaction needs room afterwards.
	if free, reserve := j.log.Space(); free-3*PadSize < reserve/2 {
		return ErrDiskFull
	}
	s := &scrub{done: make(chan error, 1)}
	j.mu.Lock()
	j.scrub = s
	j.awaited = true
	j.unlock()
	select {
	case err := <-s.done:
		return err
	case <-j.ctx.Done():
		return j.Err()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// beginScrub returns a scrub that has not begun yet, or nil. The writer calls it with the lock, just after a seal.
func (j *Journal) beginScrub() *scrub {
	s := j.scrub
	if s == nil || s.begun {
		return nil
	}
	s.begun = true
	s.end = j.table.end
	j.table.closeSegment()
	return s
}

// advanceScrub is the writer's part of a scrub after each record. begun is the result of beginScrub for that record.
func (j *Journal) advanceScrub(begun *scrub) error {
	if begun != nil {
		return j.pad(begun)
	}
	j.mu.Lock()
	s := j.scrub
	finished := s != nil && s.begun && j.compactor.obsolete >= s.end
	if finished {
		j.scrub = nil
	}
	j.mu.Unlock()
	if finished {
		s.done <- j.log.Trim(j.ctx)
	}
	return nil
}

func (j *Journal) pad(s *scrub) error {
	if err := j.log.Pad(j.ctx); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.compactor.scrubbed = s.end
	// No entry has this ID. The change ensures a record behind the padding, and lets an idle journal be compacted.
	j.table.encodeDeletion(0)
	return nil
}
