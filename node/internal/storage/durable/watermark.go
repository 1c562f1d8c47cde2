package durable

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

const watermarkName = "position"

// A watermark keeps, outside the stream, a sequence that the stream has reached, so that a truncated stream can be
// detected. It may lag but is never ahead, so a failure to update it is harmless.
type watermark interface {
	raise(sequence uint64)
	flush(ctx context.Context)
	close()
}

func encodeWatermark(sequence uint64, stream string) []byte {
	return withChecksum(append(binary.BigEndian.AppendUint64(make([]byte, 4, 12+len(stream)), sequence), stream...))
}

func decodeWatermark(b []byte, stream, where string) (uint64, error) {
	switch {
	case len(b) == 0:
		return 0, nil
	case len(b) < 12 || !checksumMatches(b):
		return 0, fmt.Errorf("%w: %s has a wrong checksum (if nothing else is damaged, delete it)", ErrDamaged, where)
	case string(b[12:]) != stream:
		return 0, fmt.Errorf("%s belongs to another domain, whose stream is %s", where, b[12:])
	}
	return binary.BigEndian.Uint64(b[4:]), nil
}

// A fileWatermark is overwritten after each record. It is not synced, so it lags only after a power failure.
type fileWatermark struct {
	file   *os.File
	stream string
}

// watermarkFiles keeps a Position and a Store from reading what the other has half written.
var watermarkFiles sync.Mutex

// openFileWatermark opens or creates the position file, and returns its sequence. It treats a damaged file like a
// missing one, and logs the damage.
func openFileWatermark(o Options) (_ watermark, sequence uint64, err error) {
	stream := o.Stream
	file, err := os.OpenFile(filepath.Join(o.Dir, watermarkName), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, 0, err
	}
	w := fileWatermark{file, stream}
	watermarkFiles.Lock()
	content, err := io.ReadAll(file)
	watermarkFiles.Unlock()
	if err == nil {
		sequence, err = decodeWatermark(content, stream, file.Name())
	}
	if errors.Is(err, ErrDamaged) {
		o.Logger.Error("the position file is damaged, "+unchecked, "file", file.Name())
		content = nil
		err = file.Truncate(0)
	}
	if err == nil && len(content) == 0 {
		w.raise(0)
		err = file.Sync()
	}
	if err != nil {
		w.close()
	}
	return w, sequence, err
}

func (w fileWatermark) raise(n uint64) {
	watermarkFiles.Lock()
	defer watermarkFiles.Unlock()
	_, _ = w.file.WriteAt(encodeWatermark(n, w.stream), 0)
}

func (fileWatermark) flush(context.Context) {}
func (w fileWatermark) close()              { w.file.Close() }

// A bucketWatermark is for a node without a folder. It is stored only by flush.
type bucketWatermark struct {
	bucket          jetstream.KeyValue
	stream          string
	raised, flushed atomic.Uint64
}

func openBucketWatermark(ctx context.Context, js jetstream.JetStream, o Options) (watermark, uint64, error) {
	name := o.Stream + "_" + watermarkName
	bucket, err := js.KeyValue(ctx, name)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		bucket, err = natsconn.CreateBucket(ctx, js, jetstream.KeyValueConfig{Bucket: name, Replicas: o.Replicas}, 0)
	}
	if err != nil {
		return nil, 0, err
	}
	var content []byte
	if entry, err := bucket.Get(ctx, watermarkName); err == nil {
		content = entry.Value()
	} else if !errors.Is(err, jetstream.ErrKeyNotFound) {
		return nil, 0, err
	}
	sequence, err := decodeWatermark(content, o.Stream, "the bucket "+name)
	return &bucketWatermark{bucket: bucket, stream: o.Stream}, sequence, err
}

func (w *bucketWatermark) raise(n uint64) { w.raised.Store(n) }
func (*bucketWatermark) close()           {}

func (w *bucketWatermark) flush(ctx context.Context) {
	if n := w.raised.Load(); n != w.flushed.Load() {
		if _, err := w.bucket.Put(ctx, watermarkName, encodeWatermark(n, w.stream)); err == nil {
			w.flushed.Store(n)
		}
	}
}
