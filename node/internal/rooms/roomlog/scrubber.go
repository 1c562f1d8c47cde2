package roomlog

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// scrubRate spaces the scrubs of a large journal, each of which writes all of it again: the delay grows by a second for
// so many live bytes.
const scrubRate = 1 << 20

// The places that may still hold the bytes of erased entries.
const (
	inJournal = iota
	inBlobs
	places
)

// erasures is what a Store knows about erased entries, apart from their logs. The Store's lock guards it.
type erasures struct {
	happened atomic.Bool                 // may be read without the lock
	allowed  func(context.Context) error // may be nil
	logger   *slog.Logger

	// entry stays for good, because its kind gives the journal and its archives the format that erased entries need.
	entry   *journal.Entry
	pending [places]bool
	noted   [places]uint64 // counts the erasures, so that a scrub can tell whether it has covered all
	wake    [places]chan struct{}
}

// GuardErasure sets the logger for failures to remove erased entries from the disk, and a function that returns an
// error while some node could not read a journal with such entries. allowed may be nil. Call it before Restore.
func (s *Store) GuardErasure(allowed func(context.Context) error, logger *slog.Logger) {
	s.storage.erasures.allowed = allowed
	s.storage.erasures.logger = logger
}

// allow needs no lock.
func (x *erasures) allow(ctx context.Context) error {
	if x.allowed == nil || x.happened.Load() {
		return nil
	}
	if err := x.allowed(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrOldNodes, err)
	}
	return nil
}

func (x *erasures) restore(j *journal.Journal) error {
	for _, e := range j.Recovered(journal.Erasures) {
		d := e.Fields()
		d.Flags(&x.pending[inJournal], &x.pending[inBlobs])
		if d.Err() != nil {
			return d.Err()
		}
		x.entry = e
		x.happened.Store(true)
	}
	return nil
}

// note records an erasure, in its journal group. blobs says that a blob may have had the entry.
func (x *erasures) note(s *storage, blobs bool) {
	x.happened.Store(true)
	x.notePlace(inJournal)
	if blobs && s.blobs != nil { // also before the stream has started: the first blob may be on its way
		x.notePlace(inBlobs)
	}
	x.save(s)
}

func (x *erasures) notePlace(place int) {
	x.pending[place] = true
	x.noted[place]++
	signal(x.wake[place])
}

func (x *erasures) save(s *storage) {
	x.entry = s.set(x.entry, journal.Erasures, journal.Encoder{}.Flags(x.pending[inJournal], x.pending[inBlobs]))
}

// A scrubber removes the bytes of erased entries from one place.
type scrubber struct {
	store *Store
	place int
	delay func() time.Duration // lets erasures share a scrub
	// begin returns a scrub of all that is erased so far. After an error, calling the scrub again continues it.
	begin func() func(context.Context) error
}

func newJournalScrubber(s *Store) scrubber {
	j := s.storage.journal
	return scrubber{
		store: s, place: inJournal, begin: func() func(context.Context) error { return j.Scrub },
		delay: func() time.Duration {
			return s.storage.policy.ScrubDelay + time.Duration(j.Stats().LiveBytes/scrubRate)*time.Second
		},
	}
}

func newBlobScrubber(s *Store) scrubber {
	return scrubber{
		store: s, place: inBlobs, delay: func() time.Duration { return s.storage.policy.ScrubDelay },
		begin: func() func(context.Context) error {
			if s.offloader.Files == nil || !s.storage.blobs.Started() { // external servers free their files themselves
				return func(context.Context) error { return nil }
			}
			return blob.NewScrub(s.packer()).Run
		},
	}
}

// run scrubs after each erasure, until ctx ends.
func (c scrubber) run(ctx context.Context) {
	x := &c.store.storage.erasures
	var scrub func(context.Context) error
	var covered uint64
	backoff := time.Second
	for c.await(ctx) && sleep.For(ctx, c.delay()) == nil {
		if noted := c.noted(); scrub == nil || noted != covered {
			scrub = c.begin()
			covered = noted
		}
		err := scrub(ctx)
		if err == nil {
			c.finish(covered)
			scrub = nil
			backoff = time.Second
		} else if ctx.Err() == nil {
			x.logger.Warn("erased log entries are still on the disk; will try again", "cause", err)
			sleep.For(ctx, backoff)
			backoff = min(2*backoff, maxBackoff)
		}
	}
}

// await reports true when the place needs a scrub, and false when ctx ends.
func (c scrubber) await(ctx context.Context) bool {
	s := c.store
	for ctx.Err() == nil {
		s.mu.Lock()
		pending := s.storage.erasures.pending[c.place]
		s.mu.Unlock()
		if pending {
			return true
		}
		select {
		case <-s.storage.erasures.wake[c.place]:
		case <-ctx.Done():
		}
	}
	return false
}

func (c scrubber) noted() uint64 {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return c.store.storage.erasures.noted[c.place]
}

func (c scrubber) finish(covered uint64) {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()
	x := &s.storage.erasures
	if x.noted[c.place] != covered {
		return
	}
	x.pending[c.place] = false
	x.save(&s.storage)
	if x.pending == [places]bool{} {
		x.logger.Info("erased log entries are removed from the journal and the closed logs")
	}
}
