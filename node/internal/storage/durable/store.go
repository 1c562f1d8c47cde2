package durable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/blob"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	compactionSlack = 4 << 20
	closeTimeout    = 5 * time.Second
	upkeepInterval  = time.Second
)

var (
	// ErrDamaged means that records are missing or unreadable.
	ErrDamaged = journal.ErrDamaged
	// ErrNewerFormat means that a later release has written to the stream.
	ErrNewerFormat = errors.New("the queue data was written by a newer version of hyroute")
	// ErrLost means that another node has opened the stream.
	ErrLost = errors.New("another node has taken over the queues")
)

// Options say where a journal is.
type Options struct {
	Stream                  string // the journal's stream, and also its subject
	BlobStream, BlobSubject string // the stream and subject for blobs
	Replicas                int    // of a new stream
	Dir                     string // the data folder of an embedded NATS server; empty for an external one
	Logger                  *slog.Logger
	// BeforeRead, if set, is called before NATS is asked to read or delete those messages of a stream.
	BeforeRead func(stream string, first, last uint64)
	// ReadError, if set, returns why NATS could not read a file since that time. It calls such messages missing.
	ReadError func(since time.Time) error
	// UseBlobs, if set, gets the BlobStream before Restore is called.
	UseBlobs func(blob.Stream)
	// Restore, if set, claims the entries that do not belong to the broker. It runs before the broker deletes the
	// unclaimed entries.
	Restore func(*journal.Journal) error
}

// A Store is a node's open journal, from its takeover of the stream until it closes or loses the stream.
type Store struct {
	memory  *broker.Memory
	journal *journal.Journal
	log     *fencedLog
	upkeep  sync.WaitGroup
	closing sync.Once
}

// Open takes the stream over, restores its contents into a broker that has no clients yet, and records the broker's
// changes from then on. It waits for JetStream until ctx ends.
func Open(ctx context.Context, js jetstream.JetStream, memory *broker.Memory, o Options) (*Store, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Store{memory: memory}
	if err := s.open(ctx, js, o); err != nil {
		return nil, fmt.Errorf("open the stream %s: %w", o.Stream, err)
	}
	return s, nil
}

func (s *Store) open(ctx context.Context, js jetstream.JetStream, o Options) (err error) {
	if s.log, err = openLog(ctx, js, o); err != nil {
		return err
	}
	if s.journal, err = journal.Open(ctx, s.log, compactionSlack, o.Logger); err != nil {
		s.log.watermark.close()
		return err
	}
	stop := context.AfterFunc(ctx, func() { s.journal.Fail(context.Cause(ctx)) }) // restoring reads from the log
	if o.UseBlobs != nil {
		o.UseBlobs(newBlobStream(js, o, s.log.space))
	}
	if o.Restore != nil {
		err = o.Restore(s.journal)
	}
	if err == nil {
		err = s.memory.Restore(s.journal)
	}
	if !stop() || err != nil {
		s.Abort()
		return cmp.Or(ctx.Err(), err)
	}
	s.upkeep.Go(func() {
		for ctx := s.journal.Context(); sleep(ctx, upkeepInterval); {
			if account := s.log.space.account; account != nil {
				account.blobs.Store(s.journal.Stats().BlobBytes)
			}
			s.log.space.refresh(ctx)
			s.log.watermark.flush(ctx)
		}
	})
	return nil
}

// Done is closed when the Store has stopped. Nothing is confirmed or delivered after that.
func (s *Store) Done() <-chan struct{} { return s.journal.Context().Done() }

// Err returns why the Store has stopped, or nil.
func (s *Store) Err() error { return s.journal.Err() }

// Stats returns the journal's totals.
func (s *Store) Stats() journal.Stats { return s.journal.Stats() }

// Stalled returns for how long the journal's current write has been waiting.
func (s *Store) Stalled() time.Duration { return s.journal.Stalled() }

// Close stores the pending changes, unless the Store has stopped, and then calls Abort.
func (s *Store) Close() error {
	defer s.Abort()
	if s.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { s.journal.Fail(errors.New("the last write timed out")) })()
	defer s.log.watermark.flush(ctx)
	return s.journal.Sync()
}

// Abort stops writing at once, and frees the broker's memory.
func (s *Store) Abort() {
	s.closing.Do(func() {
		s.journal.Close()
		s.upkeep.Wait()
		s.log.watermark.close()
	})
	s.memory.Unload()
}

// sleep reports whether d passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	pause, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	<-pause.Done()
	return ctx.Err() == nil
}
