package natsconn

import (
	"context"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// BallastSuffix follows the journal's name in the name of its ballast bucket.
const BallastSuffix = "_reserve"

// Full says whether JetStream refused a write for the storage limit of the account, the server or the stream.
func Full(err error) bool {
	return hasCode(err, server.JSAccountResourcesExceededErr, server.JSInsufficientResourcesErr) ||
		hasCode(err, server.JSStreamStoreFailedF) && strings.Contains(err.Error(), server.ErrMaxBytes.Error())
}

// A Ballast is a bucket of filler data on external servers, which is deleted to make room when they are full. A full
// JetStream refuses every write, even the acknowledgements that would free space, and clients cannot see a server's
// limit.
type Ballast struct {
	JetStream jetstream.JetStream
	Bucket    string
	Replicas  int
}

// Ballast returns the domain's ballast. Only the queue owner fills it.
func (c *Conn) Ballast() Ballast {
	return Ballast{c.JetStream, c.Name("journal") + BallastSuffix, c.Replicas}
}

func (b Ballast) stream(ctx context.Context) (jetstream.Stream, error) {
	return b.JetStream.Stream(ctx, "KV_"+b.Bucket)
}

// Size returns the bytes of one replica.
func (b Ballast) Size(ctx context.Context) (int64, error) {
	stream, err := b.stream(ctx)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	return int64(stream.CachedInfo().State.Bytes), nil
}

// Grow adds filler until there are size bytes. It returns the size that it reached, also after an error.
func (b Ballast) Grow(ctx context.Context, size int64) (int64, error) {
	held, err := b.Size(ctx)
	if err != nil || held >= size {
		return held, err
	}
	bucket, err := b.JetStream.KeyValue(ctx, b.Bucket)
	if errors.Is(err, jetstream.ErrBucketNotFound) {
		bucket, err = b.JetStream.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: b.Bucket, Replicas: b.Replicas})
	}
	piece := make([]byte, min(b.JetStream.Conn().MaxPayload()/2, 512<<10))
	for err == nil && held < size {
		if _, err = bucket.Put(ctx, rand.Text(), piece); err == nil {
			held += int64(len(piece))
		}
	}
	return held, err
}

// Shrink removes filler until at most size bytes are left.
func (b Ballast) Shrink(ctx context.Context, size int64) error {
	stream, err := b.stream(ctx)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	state := stream.CachedInfo().State
	if state.Bytes <= uint64(size) {
		return nil
	}
	keep := state.Msgs * uint64(size) / state.Bytes
	return stream.Purge(ctx, jetstream.WithPurgeSequence(state.LastSeq+1-keep))
}

// MakeRoom deletes some filler if cause says that JetStream is full. It reports whether it deleted any.
func (b Ballast) MakeRoom(ctx context.Context, cause error) bool {
	if !Full(cause) {
		return false
	}
	held, err := b.Size(ctx)
	return err == nil && held > 0 && b.Shrink(ctx, held-1) == nil
}
