package durable

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// Format is the highest format of records that an Importer takes.
const Format = formatVersion

const (
	importBatch = 512 << 10 // small records are joined, so that they share a sync
	stallLimit  = time.Minute
	// maxUnusedLog is more than compaction leaves of a journal without messages.
	maxUnusedLog = 16 * compactionSlack
)

// Errors of Export and an Importer.
var (
	ErrChanged  = errors.New("a node or another import has written meanwhile; stop all nodes first")
	ErrNotEmpty = errors.New("the target is not empty: it has messages, subscriptions, sessions or logs of rooms")
	ErrNoRoom   = errors.New("the target's disk or storage limit is full")
)

// Export visits the records that a node would replay. It does not write to the stream, so it works on a full disk, and
// cannot fence a node that is running by mistake.
func Export(ctx context.Context, js jetstream.JetStream, o Options, visit func(record []byte) error) error {
	l, err := newLog(ctx, js, o)
	if err != nil {
		return err
	}
	defer l.watermark.close()
	if err := l.inspect(ctx, o.Replicas); err != nil {
		return err
	}
	if l.keep == 0 {
		return ErrUnfinishedImport
	}
	return l.replayUnchanged(ctx, func(_ uint64, record []byte) error { return visit(record) })
}

// inspect finds the end of the stream without taking it over.
func (l *fencedLog) inspect(ctx context.Context, replicas int) error {
	err := l.retry(ctx, func(ctx context.Context) error { return l.stream.open(ctx, replicas, l.last) })
	if err != nil {
		return err
	}
	return l.retry(ctx, l.findEnd)
}

// replayUnchanged visits all records. It returns ErrChanged if the stream has grown meanwhile.
func (l *fencedLog) replayUnchanged(ctx context.Context, visit func(position uint64, record []byte) error) error {
	l.last++ // Replay stops before the last chunk, which is otherwise a takeover
	err := l.Replay(ctx, visit)
	l.last--
	if err == nil {
		err = l.retry(ctx, func(ctx context.Context) error {
			last, err := l.checkedEnd(ctx)
			if err == nil && last > l.last {
				return ErrLost
			}
			return err
		})
	}
	if errors.Is(err, ErrLost) {
		return ErrChanged
	}
	return err
}

// checkUnused returns ErrNotEmpty unless the journal holds only what a node stores without clients, or what is left
// once all messages are consumed. Queues need not count, because every subscription also has a binding or a session.
func (l *fencedLog) checkUnused(ctx context.Context) error {
	size := 0
	used := map[uint64]bool{}
	err := l.replayUnchanged(ctx, func(position uint64, record []byte) error {
		size += len(record)
		if size > maxUnusedLog {
			return ErrNotEmpty
		}
		return journal.VisitChanges(position, record, func(id uint64, kind journal.Kind) {
			switch kind {
			case 0, journal.Syntax, journal.Address, journal.Queue, journal.RequestID, journal.BlobMark,
				journal.BlobGarbage:
				delete(used, id)
			default:
				used[id] = true
			}
		})
	})
	if err == nil && len(used) > 0 {
		return ErrNotEmpty
	}
	return err
}

// An Importer replaces an unused journal. Until Commit, each chunk has keep 0, which keeps nodes from starting.
type Importer struct {
	log     *fencedLog
	first   uint64 // the sequence of its first chunk
	pending []byte

	committed bool // Commit has tried its write, which may be stored even after an error
}

// BeginImport marks the stream as unfinished, and deletes what an earlier import left. The caller must Close.
func BeginImport(ctx context.Context, js jetstream.JetStream, o Options) (*Importer, error) {
	l, err := newLog(ctx, js, o)
	if err != nil {
		return nil, err
	}
	im := &Importer{log: l}
	if err := im.begin(ctx, o.Replicas); err != nil {
		l.watermark.close()
		return nil, err
	}
	return im, nil
}

func (im *Importer) begin(ctx context.Context, replicas int) error {
	l := im.log
	err := l.inspect(ctx, replicas)
	if err != nil {
		return err
	}
	if l.keep == 0 {
		err = l.retry(ctx, im.discard)
	} else {
		err = l.checkUnused(ctx)
	}
	if err != nil {
		return err
	}
	im.first = l.last + 1
	defer l.space.refresh(ctx) // the stream may be new
	return im.write(ctx, takeover, 0, nil)
}

// discard frees the space of an unfinished import. The last chunk stays, to show that it is unfinished.
func (im *Importer) discard(ctx context.Context) error {
	l := im.log
	if l.last <= 1 { // a purge without a bound deletes everything
		return nil
	}
	defer l.space.refresh(ctx)
	return l.stream.handle.Purge(ctx, jetstream.WithPurgeSequence(l.last))
}

// Add appends a record.
func (im *Importer) Add(ctx context.Context, record []byte) error {
	im.pending = append(im.pending, record...)
	if len(im.pending) < importBatch {
		return nil
	}
	return im.flush(ctx)
}

func (im *Importer) flush(ctx context.Context) error {
	for rest := im.pending; len(rest) > 0; {
		size := min(len(rest), im.log.stream.maxPayload())
		kind := partial
		if size == len(rest) {
			kind = final
		}
		if err := im.write(ctx, kind, 0, rest[:size]); err != nil {
			return err
		}
		rest = rest[size:]
	}
	im.pending = im.pending[:0]
	return nil
}

// write appends a chunk. Unlike a node, it fails instead of waiting for room, because no consumer can free space.
func (im *Importer) write(ctx context.Context, kind byte, keep uint64, payload []byte) error {
	l := im.log
	if free, reserve := l.Space(); len(payload) > 0 && free-int64(len(payload)) < reserve {
		return ErrNoRoom
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for start := time.Now(); sleep(ctx, upkeepInterval); {
			if free, reserve := l.Space(); free < reserve {
				cancel(ErrNoRoom)
			} else if time.Since(start) > stallLimit {
				cancel(fmt.Errorf("JetStream has stored nothing for %v; check its servers and disks", stallLimit))
			}
		}
	}()
	switch err := l.write(ctx, kind, keep, payload); {
	case errors.Is(err, ErrLost):
		return ErrChanged
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	default:
		return err
	}
}

// Commit makes the imported records the journal.
func (im *Importer) Commit(ctx context.Context) error {
	if err := im.flush(ctx); err != nil {
		return err
	}
	im.committed = true
	return im.write(ctx, takeover, im.first, nil)
}

// Close frees the space of an import that was not committed.
func (im *Importer) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	im.log.watermark.flush(ctx)
	im.log.watermark.close()
	if !im.committed {
		_ = im.discard(ctx) // the next import tries again
	}
}
