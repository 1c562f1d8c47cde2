package roomlog

import (
	"context"
	"errors"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
)

// scrubRate spaces the scrubs of a large journal, each of which writes all of it again: the delay grows by a second for
// so many live bytes.
const scrubRate = 1 << 20

// The least time between the starts of two scrubs, in multiples of Policy.ScrubDelay. Of the promised 5 minutes, a Raft
// log takes 3.
const (
	singlePause     = 8
	replicatedPause = 3
)

// A scrubber removes the bytes of removed entries from one place.
type scrubber struct {
	store *Store
	place int
	// delay lets removals share a scrub. previous is when the last finished one began.
	delay func(previous time.Time) time.Duration
	// begin returns a scrub of all that is erased so far. After an error, calling the scrub again continues it.
	begin func() func(context.Context) error
}

func (s *storage) scrubDelay(previous time.Time) time.Duration {
	pause := singlePause * s.policy.ScrubDelay
	if s.erasures.replicated {
		pause = replicatedPause * s.policy.ScrubDelay
	}
	return max(s.policy.ScrubDelay, time.Until(previous.Add(pause)))
}

func newJournalScrubber(s *Store) scrubber {
	j := s.storage.journal
	return scrubber{
		store: s, place: inJournal, begin: func() func(context.Context) error { return j.Scrub },
		delay: func(previous time.Time) time.Duration {
			return s.storage.scrubDelay(previous) + time.Duration(j.Stats().LiveBytes/scrubRate)*time.Second
		},
	}
}

func newBlobScrubber(s *Store) scrubber {
	return scrubber{
		store: s, place: inBlobs, delay: s.storage.scrubDelay,
		begin: func() func(context.Context) error {
			if s.offloader.Files == nil || !s.storage.blobs.Started() { // external servers free their files themselves
				return func(context.Context) error { return nil }
			}
			return blob.NewScrub(s.packer()).Run
		},
	}
}

// newDeferredScrubber returns the scrubber that hands the deferred removals to the other two.
func newDeferredScrubber(s *Store) scrubber {
	delay := func(time.Time) time.Duration {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.storage.policy.DeferredScrubDelay - max(s.storage.clock.Since(s.storage.erasures.deferredAt), 0)
	}
	c := scrubber{store: s, place: anywhere, delay: delay}
	c.begin = func() func(context.Context) error { return c.scrubDeferred }
	return c
}

func (c scrubber) scrubDeferred(ctx context.Context) error {
	s := c.store
	began := time.Now()
	for room := range s.rooms("", "") {
		s.mu.Lock()
		err := s.shedTrimmed(room)
		s.mu.Unlock()
		if errors.Is(err, ErrDamaged) { // only a deletion helps, and the other logs must not wait for that
			s.storage.erasures.logger.Warn("a damaged log may keep trimmed entries on the disk", "room", room)
		} else if err != nil || ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.storage.erasures.deferredAt = began
	s.storage.erasures.note(&s.storage, true)
	return nil
}

// run scrubs after each removal, until ctx ends.
func (c scrubber) run(ctx context.Context) {
	x := &c.store.storage.erasures
	var scrub func(context.Context) error
	var covered uint64
	var began, previous time.Time
	backoff := time.Second
	for c.await(ctx) && sleep.For(ctx, c.delay(previous)) == nil {
		if noted := c.noted(); scrub == nil || noted != covered {
			scrub = c.begin()
			covered = noted
			began = time.Now()
		}
		err := scrub(ctx)
		if err == nil {
			c.finish(covered)
			previous = began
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
	if c.place != anywhere && !x.pending[inJournal] && !x.pending[inBlobs] {
		x.logger.Info("erased log entries are removed from the journal and the closed logs")
	}
}
