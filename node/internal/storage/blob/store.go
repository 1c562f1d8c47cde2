package blob

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	requestTimeout = 10 * time.Second
	retryPause     = 100 * time.Millisecond
	verifyInterval = time.Minute
)

var (
	// ErrUnavailable means that the stream did not answer. A later try may succeed.
	ErrUnavailable = errors.New("the storage of closed logs does not answer")
	// ErrDiscarded means that a blob was discarded or moved while it was being read.
	ErrDiscarded = errors.New("the blob was discarded")
)

// A Stream numbers its messages from 1. Each method makes one try, and all are safe for concurrent use.
type Stream interface {
	fmt.Stringer
	// Create does nothing if the stream exists.
	Create(ctx context.Context) error
	// State is zero for a stream that does not exist.
	State(ctx context.Context) (State, error)
	// Put may still store the message after an error.
	Put(ctx context.Context, message []byte) (sequence uint64, err error)
	// PutInReserve is Put for a message that frees space, and so may use the disk's reserve.
	PutInReserve(ctx context.Context, message []byte) (sequence uint64, err error)
	// Get returns a journal.ErrDamaged if the message is missing.
	Get(ctx context.Context, sequence uint64) ([]byte, error)
	// Delete succeeds if the message is missing.
	Delete(ctx context.Context, sequence uint64) error
	// Limits returns the size of the largest message, and for how long a stored one may seem to be missing.
	Limits() (maxMessage int, settle time.Duration)
}

// State counts a stream's messages, and has the sequences between which they lie.
type State struct{ Messages, First, Last uint64 }

// A Store reads and writes the blobs of one journal while this node owns it. Calls of Verify and Begin must not overlap
// with each other or with an open Batch. The other methods are safe for concurrent use.
type Store struct {
	stream      Stream
	admission   *journal.Admission
	journal     *journal.Journal
	logger      *slog.Logger
	garbage     garbage
	usage       usage
	failedReads failedReads
	needsVerify atomic.Bool // a request has failed since the last verification
	scrubbing   atomic.Bool // a Scrub is running
	missing     atomic.Uint64

	verified time.Time
	created  bool

	mu        sync.Mutex
	markEntry *journal.Entry // nil until the first Batch
	mark      uint64         // the high-water mark: each message up to it is referenced, listed as garbage, or deleted
	parts     uint64         // the number of referenced parts
	highest   uint64         // the highest sequence of a referenced part
}

// Open restores the Store's own entries from the journal. The caller must then Retain each blob that it refers to.
func Open(stream Stream, admission *journal.Admission, logger *slog.Logger) (*Store, error) {
	s := &Store{stream: stream, admission: admission, journal: admission.Journal(), logger: logger}
	s.usage.journal = s.journal
	s.garbage = garbage{admission: admission, budget: admission.Budget}
	s.garbage.wake = make(chan struct{}, 1)
	s.garbage.deleting = make(chan struct{}, 1)
	for _, e := range s.journal.Recovered(journal.BlobMark) {
		d := e.Fields()
		s.markEntry = e
		s.mark = d.Uint()
		if d.Err() != nil {
			return nil, d.Err()
		}
	}
	return s, s.garbage.restore()
}

// Unload frees the Store's part of the memory budget.
func (s *Store) Unload() { s.garbage.unload() }

// Started reports whether the journal has ever had a Batch, and so needs a node that knows blobs.
func (s *Store) Started() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.markEntry != nil
}

// Bytes returns the size of the blobs that are referred to.
func (s *Store) Bytes() int64 { return s.usage.get().blobs }

// Retain claims a blob to which a replayed entry refers.
func (s *Store) Retain(r Ref) { s.count(r, 1) }

// Discard lists a blob as garbage. Call it in the journal's group that removes the reference.
func (s *Store) Discard(r Ref) {
	s.count(r, -1)
	s.failedReads.remove(r)
	s.garbage.add(spansOf(r.parts))
}

func (s *Store) count(r Ref, sign int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parts += uint64(sign * len(r.parts))
	s.highest = max(s.highest, slices.Max(r.parts))
	s.usage.count(r, sign)
}

// Read returns a range of a blob. After a failed read it calls needed, and returns ErrDiscarded if that reports that
// the Ref is no longer in use.
func (s *Store) Read(r Ref, offset, size int, needed func() bool) ([]byte, error) {
	ctx := s.journal.Context()
	_, settle := s.stream.Limits()
	for start, tries := time.Now(), 1; ; tries++ {
		data, err := r.Read(ctx, s.stream, offset, size)
		switch damaged := errors.Is(err, journal.ErrDamaged); {
		case err == nil:
			return data, nil
		case ctx.Err() != nil:
			return nil, s.journal.Err()
		case !needed():
			return nil, ErrDiscarded
		case !damaged && (tries > 1 || time.Since(start) >= requestTimeout):
			return nil, fmt.Errorf("%w: %v", ErrUnavailable, err)
		case damaged && time.Since(start) >= settle:
			s.noteDamage(blobRange{r, offset, size}, needed)
			return nil, s.unlessFenced(err)
		}
		sleep.For(ctx, retryPause)
	}
}

// noteDamage counts a blob as missing until it is discarded or can be read again.
func (s *Store) noteDamage(read blobRange, needed func() bool) {
	s.needsVerify.Store(true)
	s.failedReads.add(read)
	if !needed() { // Discard may have run just before add
		s.failedReads.remove(read.ref)
	}
}

// unlessFenced returns damage, unless a test write to the journal fails. The write fails if a later owner has taken
// over, whose deletions look like damage.
func (s *Store) unlessFenced(damage error) error {
	s.mu.Lock()
	s.setMark(s.mark)
	s.mu.Unlock()
	if err := s.journal.Sync(); err != nil {
		return err
	}
	return damage
}

func (s *Store) setMark(sequence uint64) {
	s.mark = sequence
	s.markEntry = s.admission.Accepted().Set(s.markEntry, journal.BlobMark, journal.Encoder{}.Uint(sequence))
}

// Missing returns a lower bound for the number of lost parts, from the last verification and from failed reads.
func (s *Store) Missing() int { return max(int(s.missing.Load()), s.failedReads.count()) }

// compare returns the stream's state, and a lower bound for the number of referenced parts that it lacks. NATS treats a
// lost file as deleted messages, so only the counts show a loss.
func (s *Store) compare(ctx context.Context) (state State, missing uint64, err error) {
	_, settle := s.stream.Limits()
	for start := time.Now(); ; sleep.For(ctx, retryPause) {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		state, err = s.stream.State(attempt)
		cancel()
		if err != nil {
			return state, 0, err
		}
		s.mu.Lock()
		missing = s.parts - min(state.Messages, s.parts)
		if s.parts > 0 && state.Last < s.highest {
			missing = max(missing, 1)
		}
		s.mu.Unlock()
		if missing <= s.missing.Load() || time.Since(start) >= settle {
			return state, missing, nil
		}
	}
}

// skipLostNumbers writes one-byte filler messages to a stream that has lost its end. A new part must not get the
// sequence of a lost one, or discarding the lost blob would delete the new part.
func (s *Store) skipLostNumbers(ctx context.Context, last uint64) (uint64, error) {
	s.mu.Lock()
	highest := s.highest
	s.mu.Unlock()
	for last < highest {
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		err := s.stream.Create(attempt)
		if err == nil {
			last, err = s.stream.PutInReserve(attempt, []byte{0})
		}
		cancel()
		if err != nil {
			return 0, err
		}
	}
	return last, nil
}

// Verify compares the stream with the journal, if verifyInterval has passed or a request has failed. It logs missing
// blobs, which affect only their own room logs, and lists as garbage what failed writes and former owners have left.
func (s *Store) Verify(ctx context.Context) error {
	if !s.Started() || !s.needsVerify.Load() && time.Since(s.verified) < verifyInterval {
		return nil
	}
	return s.verify(ctx)
}

func (s *Store) verify(ctx context.Context) error {
	state, missing, err := s.compare(ctx)
	if err != nil {
		return err
	}
	s.failedReads.retry(ctx, s.stream)
	if missing > s.missing.Load() {
		if err := s.unlessFenced(nil); err != nil {
			return err
		}
		s.logger.Error("closed logs are missing, and requests about them will fail (docs/durability.md#damaged-data)",
			"stream", s.stream.String(), "parts", missing)
	}
	s.missing.Store(missing)
	if missing > 0 {
		state.Last, err = s.skipLostNumbers(ctx, state.Last)
	}
	if err != nil {
		return err
	}
	s.garbage.limit(state.Last)
	s.journal.Hold()
	defer s.journal.Release()
	s.mu.Lock()
	defer s.mu.Unlock()
	if state.Messages > s.parts || missing > 0 {
		s.garbage.add(spans{}.add(max(s.mark+1, state.First), state.Last))
	}
	if s.markEntry == nil || s.mark != state.Last {
		s.setMark(state.Last)
	}
	s.highest = min(s.highest, state.Last)
	s.verified = time.Now()
	s.needsVerify.Store(false)
	return nil
}
