package durable

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	firstTimeout = time.Second // of a request; it grows with each try, for slow disks
	maxTimeout   = 10 * time.Second
	retryPause   = 100 * time.Millisecond
	warnInterval = 10 * time.Second
	// settleTime is how long a cluster may seem to lack records, as it can while its servers catch up.
	settleTime = 10 * time.Second
)

// A fencedLog is a journal.Log in a JetStream stream. Each write states the sequence that it must get, so it fails once
// another owner has written. This fencing works only with one write in flight: in a pipeline, the write after a failed
// one would match the stream's sequence again.
type fencedLog struct {
	stream     stream
	space      *space
	watermark  watermark
	logger     *slog.Logger
	replicated bool

	owner      uint64
	last, keep uint64 // of the last stored chunk
	tail       tail
}

// ErrUnfinishedImport means that the stream holds only a part of an archive. Its last chunk then has keep 0.
var ErrUnfinishedImport = errors.New("an import has not finished; run hyroute import again")

// newLog opens the watermark, but not yet the stream. The caller must close the watermark.
func newLog(ctx context.Context, js jetstream.JetStream, o Options) (*fencedLog, error) {
	l := &fencedLog{
		stream: newStream(js, o.Stream, o), space: newSpace(js, o), logger: o.Logger,
		replicated: o.Replicas > 1, owner: rand.Uint64(),
	}
	var err error
	if o.Dir != "" {
		l.watermark, l.last, err = openFileWatermark(o)
	} else {
		err = l.retry(ctx, func(ctx context.Context) (err error) {
			l.watermark, l.last, err = openBucketWatermark(ctx, js, o)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	l.space.refresh(ctx)
	return l, nil
}

func openLog(ctx context.Context, js jetstream.JetStream, o Options) (*fencedLog, error) {
	l, err := newLog(ctx, js, o)
	if err != nil {
		return nil, err
	}
	known := l.last
	err = l.retry(ctx, func(ctx context.Context) error { return recreateStreams(ctx, js, o) })
	if err == nil {
		err = l.takeOver(ctx, o.Replicas)
	}
	if err != nil {
		l.watermark.close()
		return nil, err
	}
	warnIfUnchecked(o, known, l.last-1)
	l.watermark.flush(ctx)
	l.space.refresh(ctx) // a new journal gets its ballast
	return l, nil
}

// retry repeats a request until it succeeds, fails permanently, or ctx ends.
func (l *fencedLog) retry(ctx context.Context, request func(context.Context) error) error {
	start := time.Now()
	warnAfter := warnInterval
	for timeout := firstTimeout; ; {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := request(attempt)
		if attempt.Err() != nil {
			timeout = min(timeout+timeout/4, maxTimeout)
		}
		cancel()
		switch {
		case err == nil, errors.Is(err, ErrLost), errors.Is(err, ErrNewerFormat),
			errors.Is(err, nats.ErrConnectionClosed),
			errors.Is(err, ErrDamaged) && (!l.replicated || time.Since(start) > settleTime), !sleep(ctx, retryPause):
			return err
		case time.Since(start) > warnAfter:
			warnAfter *= 2
			l.logger.Warn("queues and topics are waiting for JetStream", "stream", l.stream.name, "error", err)
		}
	}
}

// takeOver appends the chunk that fences earlier owners.
func (l *fencedLog) takeOver(ctx context.Context, replicas int) error {
	if err := l.retry(ctx, func(ctx context.Context) error { return l.stream.open(ctx, replicas, l.last) }); err != nil {
		return err
	}
	if err := l.retry(ctx, l.stream.storeSettings); err != nil {
		return err
	}
	for {
		if err := l.retry(ctx, l.findEnd); err != nil {
			return err
		}
		if l.keep == 0 {
			return ErrUnfinishedImport
		}
		if err := l.write(ctx, takeover, l.keep, nil); !errors.Is(err, ErrLost) { // the old owner may still be writing
			return err
		}
	}
}

func (l *fencedLog) findEnd(ctx context.Context) error {
	last, err := l.checkedEnd(ctx)
	c := chunk{keep: 1}
	if err == nil && last > 0 {
		c, err = l.read(ctx, last, last)
	}
	if errors.Is(err, ErrLost) {
		return errors.New("the previous owner is still writing")
	}
	if err == nil {
		l.last = last
		l.keep = c.keep
	}
	return err
}

// checkedEnd returns the stream's last sequence, or an ErrDamaged if that is below l.last. NATS silently truncates a
// file at a bad checksum, so only this comparison shows the loss.
func (l *fencedLog) checkedEnd(ctx context.Context) (uint64, error) {
	last, err := l.stream.last(ctx)
	if err == nil && last < l.last {
		err = fmt.Errorf("%w: the stream ends at record %d, but %d were stored", ErrDamaged, last, l.last)
	}
	return last, err
}

// read returns a chunk. If the chunk is missing and the stream has grown beyond end, another owner has trimmed it, and
// read returns ErrLost.
func (l *fencedLog) read(ctx context.Context, sequence, end uint64) (chunk, error) {
	c, err := l.stream.get(ctx, sequence)
	if errors.Is(err, ErrDamaged) {
		if last, err := l.stream.last(ctx); err != nil || last > end {
			return c, cmp.Or(err, ErrLost)
		}
	}
	return c, err
}

// write appends one chunk. After a timeout it repeats the same write, which cannot be stored twice.
func (l *fencedLog) write(ctx context.Context, kind byte, keep uint64, payload []byte) error {
	next := l.last + 1
	c := chunk{kind, l.owner, next, keep, payload}
	data := c.encode()
	err := l.retry(ctx, func(ctx context.Context) error {
		if err := l.space.claim(len(data)); err != nil {
			return err
		}
		err := l.stream.put(ctx, next, data)
		l.space.observe(ctx, err)
		if hasCode(err, jetstream.JSErrCodeStreamWrongLastSequence) || hasCode(err, codeSequenceInFlight) {
			return l.verify(ctx, next)
		}
		return err
	})
	if err != nil {
		return err
	}
	l.last = next
	l.keep = keep
	c.payload = data[headerSize:] // the caller may reuse payload
	l.tail.add(c)
	l.watermark.raise(next)
	return nil
}

// verify checks which owner wrote the sequence for which a write was refused. It returns nil if an earlier attempt of
// the same write was stored, and ErrLost if another owner wrote the chunk.
func (l *fencedLog) verify(ctx context.Context, sequence uint64) error {
	if last, err := l.checkedEnd(ctx); err != nil || last < sequence {
		return cmp.Or(err, errors.New("an earlier write is still being replicated"))
	}
	c, err := l.read(ctx, sequence, sequence)
	if err == nil && c.owner != l.owner {
		return ErrLost
	}
	return err
}

// Append implements journal.Log.
func (l *fencedLog) Append(ctx context.Context, record []byte, keep uint64) (uint64, error) {
	position := l.last + 1
	for size := l.stream.maxPayload(); len(record) > size; record = record[size:] {
		if err := l.write(ctx, partial, l.keep, record[:size]); err != nil {
			return 0, err
		}
	}
	return position, l.write(ctx, final, cmp.Or(keep, position), record)
}

// Replay implements journal.Log.
func (l *fencedLog) Replay(ctx context.Context, visit func(position uint64, record []byte) error) error {
	var record []byte
	for next, position := l.keep, l.keep; next < l.last; {
		chunks, err := l.readFrom(ctx, next)
		if err != nil {
			return err
		}
		for _, c := range chunks {
			record = append(record, c.payload...)
			if c.kind == final {
				if err := visit(position, record); err != nil {
					return err
				}
			}
			next++
			if c.kind != partial {
				record = record[:0]
				position = next
			}
		}
	}
	return nil
}

// readFrom returns one or more chunks from before this owner's takeover.
func (l *fencedLog) readFrom(ctx context.Context, first uint64) (chunks []chunk, err error) {
	err = l.retry(ctx, func(ctx context.Context) error {
		chunks = l.stream.scan(ctx, first, l.last-first)
		if len(chunks) > 0 {
			return nil
		}
		c, err := l.read(ctx, first, l.last)
		chunks = []chunk{c}
		return err
	})
	return chunks, err
}

// Trim implements journal.Log. A purge is not fenced, but no later owner needs what a stored chunk has made obsolete.
func (l *fencedLog) Trim(ctx context.Context) error {
	if l.keep <= 1 { // nothing is obsolete, and a purge without a bound deletes everything
		return nil
	}
	l.stream.willRead(l.keep, l.keep)
	ctx, cancel := context.WithTimeout(ctx, 2*firstTimeout)
	defer cancel()
	defer l.space.refresh(ctx)
	return l.stream.handle.Purge(ctx, jetstream.WithPurgeSequence(l.keep))
}

// Pad implements journal.Log. The padding fills a file of the stream and, since it cannot be compressed, one of a
// replica's Raft log. It is written as takeovers, whose payload a replay ignores.
func (l *fencedLog) Pad(ctx context.Context) error {
	padding := make([]byte, l.stream.maxPayload())
	cryptorand.Read(padding)
	for left := journal.PadSize; left > 0; left -= len(padding) {
		if err := l.write(ctx, takeover, l.keep, padding); err != nil {
			return err
		}
	}
	return nil
}

// Space implements journal.Log.
func (l *fencedLog) Space() (free, reserve int64) { return l.space.get() }
