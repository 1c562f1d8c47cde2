package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/runtime/address"
)

// scanSilence is how long a scan waits for its next value. Its consumer may be on a server that died.
const scanSilence = 10 * time.Second

// bucket is the registry in JetStream. It also uses the underlying stream, to read and purge by revision.
type bucket struct {
	kv      jetstream.KeyValue
	stream  jetstream.Stream
	ballast natsconn.Ballast
}

// stored is a value with its revision.
type stored struct {
	revision uint64
	data     []byte
}

func openBucket(ctx context.Context, conn *natsconn.Conn) (*bucket, error) {
	kv, err := conn.LargeBucket(ctx, jetstream.KeyValueConfig{Bucket: "registry"}, natsconn.RegistryShare)
	if err != nil {
		return nil, err
	}
	b := &bucket{kv: kv, ballast: conn.Ballast()}
	return b, natsconn.Retry(ctx, func(ctx context.Context) (err error) {
		b.stream, err = conn.JetStream.Stream(ctx, "KV_"+kv.Bucket())
		if errors.Is(err, jetstream.ErrStreamNotFound) {
			return jetstream.ErrNoStreamResponse // this server does not know the new bucket yet
		}
		return err
	})
}

func (b *bucket) subject(key string) string { return "$KV." + b.kv.Bucket() + "." + key }

// confirm writes to the bucket, which succeeds only if a quorum is reachable.
func (b *bucket) confirm(ctx context.Context) error {
	_, err := b.kv.Put(ctx, "quorum", nil)
	return err
}

// swap stores data if the key has the expected revision. It returns what the key holds afterwards: data, another node's
// value, or the zero value if the key does not exist.
func (b *bucket) swap(ctx context.Context, url address.Address, expected uint64, data []byte) (now stored, err error) {
	key := keyOf(url)
	err = natsconn.Retry(ctx, func(ctx context.Context) error {
		revision, err := b.kv.Update(ctx, key, data, expected)
		if b.ballast.MakeRoom(ctx, err) {
			return natsconn.ErrTryAgain
		}
		if api, ok := errors.AsType[*jetstream.APIError](err); !ok ||
			api.ErrorCode != jetstream.JSErrCodeStreamWrongLastSequence &&
				api.ErrorCode != jetstream.JSErrCodeStreamWrongLastSequenceConstant {
			now = stored{revision, data}
			return err
		}
		now, err = storedOf(b.stream.GetLastMsgForSubject(ctx, b.subject(key)))
		if err == nil && now.revision == expected {
			return jetstream.ErrNoStreamResponse // the conflicting write is not readable yet
		}
		return err
	})
	return now, err
}

// after returns the first value above a revision, or the zero value if there is none.
func (b *bucket) after(ctx context.Context, revision uint64) (stored, error) {
	return storedOf(b.stream.GetMsg(ctx, revision+1, jetstream.WithGetMsgSubject(b.subject(entryKeys+"*"))))
}

func storedOf(m *jetstream.RawStreamMsg, err error) (stored, error) {
	switch {
	case errors.Is(err, jetstream.ErrMsgNotFound):
		return stored{}, nil
	case err != nil:
		return stored{}, err
	}
	return stored{m.Sequence, m.Data}, nil
}

// purge removes a tombstone, and no later value of its key.
func (b *bucket) purge(ctx context.Context, t tombstone) error {
	return b.stream.Purge(ctx, jetstream.WithPurgeSubject(b.subject(keyOf(t.url))),
		jetstream.WithPurgeSequence(t.revision+1))
}

// scan visits all values in the order of their revisions.
func (b *bucket) scan(ctx context.Context, visit func(stored) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silent := time.AfterFunc(scanSilence, cancel)
	defer silent.Stop()
	watcher, err := b.kv.Watch(ctx, entryKeys+"*", jetstream.IgnoreDeletes())
	if err != nil {
		// Retry does not recognize the errors of Watch as temporary.
		return errors.Join(err, jetstream.ErrNoStreamResponse)
	}
	err = context.DeadlineExceeded
	for e := range watcher.Updates() { // drain the channel, or the watcher's goroutine would stay blocked
		if ctx.Err() != nil {
			continue
		}
		silent.Reset(scanSilence)
		if e == nil {
			err = nil
			cancel()
			continue
		}
		failed := visit(stored{e.Revision(), e.Value()})
		if failed != nil {
			err = failed
			cancel()
		}
	}
	return err
}
