package durable

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

// How often servers that have refused a write are tested for more room.
const (
	probeInterval     = time.Minute
	fullProbeInterval = 10 * time.Second // while room is short
)

// An account measures the free space on external NATS servers. The account's limit can be read, but a server's limit
// shows only when a write is refused. A ballast bucket therefore holds the space that is needed after such a refusal.
type account struct {
	js      jetstream.JetStream
	options Options
	ballast natsconn.Ballast
	blobs   atomic.Int64 // the bytes of all blobs, which share the servers' capacity with the journal

	mu   sync.Mutex
	held int64 // the ballast's size after the last measurement
	// capacity is the size of the streams plus the ballast when a write was refused, or 0 if the whole ballast fitted.
	capacity int64
	probed   time.Time
	warning  sync.Once
}

func newAccount(js jetstream.JetStream, o Options) *account {
	ballast := natsconn.Ballast{JetStream: js, Bucket: o.Stream + natsconn.BallastSuffix, Replicas: o.Replicas}
	return &account{js: js, options: o, ballast: ballast}
}

// measure returns the free bytes, including the ballast, and how many of them new messages must leave unused. refused
// says that a write has found no room since the last call.
func (a *account) measure(ctx context.Context, refused bool) (free, reserve int64, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	storage, err := natsconn.AccountStorage(ctx, a.js, a.options.Replicas)
	if err != nil {
		return 0, 0, err
	}
	unused := storage.Limit - storage.Used
	limit := storage.Limit
	if limit <= 0 {
		unused = unlimited
		limit = unlimited
	}
	journal, err := a.js.Stream(ctx, a.options.Stream)
	// Create no ballast before the journal exists, because the account may allow only one more stream.
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return unused, reserveOf(limit), nil
	} else if err != nil {
		return 0, 0, err
	}
	stored := int64(journal.CachedInfo().State.Bytes)
	own := journal.CachedInfo().Config.MaxBytes
	// The journal's max_bytes is reserved for it, so it needs no ballast.
	if own > 0 && storage.MaxBytesRequired {
		return min(unused, own-stored), reserveOf(own), nil
	}
	// Full servers replicate nothing, not even the ballast's removal.
	if limit == unlimited && own <= 0 && a.options.Replicas > 1 {
		a.warn("the NATS account has no storage limit; if the servers reach max_file_store, all queues stop")
		return unlimited, reserveOf(unlimited), nil
	}
	held, err := a.ballast.Size(ctx)
	if err != nil {
		return 0, 0, err
	}
	all := stored + a.blobs.Load()
	if refused || held < a.held { // a smaller ballast means that some node had a write refused
		a.capacity = max(all+held, 1)
		a.probed = time.Now()
	}
	a.held = held
	if a.capacity == 0 || a.probeDue(all) {
		err = a.probe(ctx, all, unused+held, limit)
	}
	free = unused + held
	reserve = reserveOf(limit)
	if a.capacity > 0 {
		free = min(free, a.capacity-all)
		reserve = reserveOf(min(limit, a.capacity))
		err = errors.Join(err, a.resize(ctx, max(min(free, reserve)/2, 0)))
	}
	if own > 0 { // an operator has set max_bytes on the stream
		free = min(free, own-stored)
		reserve = min(reserve, reserveOf(own))
	}
	if err != nil && !natsconn.Full(err) && !natsconn.Temporary(err) && ctx.Err() == nil {
		a.warn("cannot reserve space on NATS; consumers will wait if it fills up", "error", err)
	}
	return free, reserve, nil
}

func (a *account) warn(text string, attributes ...any) {
	a.warning.Do(func() { a.options.Logger.Warn(text, attributes...) })
}

func (a *account) probeDue(stored int64) bool {
	since := time.Since(a.probed)
	short := a.capacity-stored < 2*reserveOf(a.capacity)
	return since > probeInterval || short && since > fullProbeInterval
}

// probe grows the ballast to its full size. If the servers refuse that, probe records their capacity.
func (a *account) probe(ctx context.Context, stored, free, limit int64) error {
	size := reserveOf(limit)
	if limit < unlimited { // the rest of the reserve stays free, and the limit is not reached
		size = max(min(size, free)/2, 0)
	}
	err := a.resize(ctx, size)
	a.probed = time.Now()
	switch {
	case err == nil:
		a.capacity = 0
	case natsconn.Full(err):
		a.capacity = max(stored+a.held, 1)
	}
	return err
}

// resize brings the ballast to about that size.
func (a *account) resize(ctx context.Context, size int64) (err error) {
	const tolerance = 1 << 20
	switch {
	case a.held > size+tolerance:
		if err = a.ballast.Shrink(ctx, size); err == nil {
			// Reset held, or the next measurement would take the smaller ballast for a refused write.
			a.held = 0
		}
	case a.held < size:
		a.held, err = a.ballast.Grow(ctx, size)
	}
	return err
}
