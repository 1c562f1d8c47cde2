package cluster

import (
	"context"
	"log/slog"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

const (
	pollInterval      = time.Second
	pollTimeout       = 3 * time.Second
	tombstoneLifetime = 5 * time.Minute
)

// A follower fetches the registry changes that the mesh did not deliver, because their writer died or this node was cut
// off. It polls, since a JetStream watcher needs many seconds to recover from the loss of its server.
type follower struct {
	bucket  *bucket
	replica *replica
	mesh    *mesh.Mesh
	logger  *slog.Logger
	current time.Time // when the replica was last known to be complete
}

func (f *follower) run(ctx context.Context) {
	for {
		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return
		}
		if f.mesh.Ready() != nil {
			continue // the local server would answer from its stale copy
		}
		if err := f.poll(ctx, time.Now()); err != nil {
			f.logger.Debug("reading registry changes failed", "error", err)
		}
	}
}

func (f *follower) poll(ctx context.Context, now time.Time) error {
	if now.Sub(f.current) > tombstoneLifetime/2 {
		return f.load(ctx) // tombstones that this node missed may have been purged
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for revision := uint64(0); ; {
		next, err := f.bucket.after(ctx, f.replica.advance(revision))
		if err != nil {
			return err
		}
		revision = next.revision
		if revision == 0 {
			f.current = now
			return f.purge(ctx, now.Add(-tombstoneLifetime))
		}
		if err := f.replica.apply(next); err != nil {
			f.logger.Error("skipped a registry entry", "revision", revision, "error", err)
		}
	}
}

// load makes the replica equal to the bucket.
func (f *follower) load(ctx context.Context) error {
	began := time.Now()
	missing := f.replica.snapshot()
	err := natsconn.Retry(ctx, func(context.Context) error { // a scan may outlast an attempt's deadline
		return f.bucket.scan(ctx, func(s stored) error {
			delete(missing, s.revision)
			defer f.replica.advance(s.revision)
			return f.replica.apply(s)
		})
	})
	if err != nil {
		return err
	}
	for revision, url := range missing {
		f.replica.forget(url, revision)
	}
	f.current = began
	return nil
}

// purge removes old tombstones from the bucket if this node is their assignee, and then from the replica, so that the
// next poll repeats a purge that has failed. A tombstone whose assignee has died is found again when a node starts.
func (f *follower) purge(ctx context.Context, before time.Time) error {
	for {
		t, ok := f.replica.oldestTombstone()
		if !ok || !t.seen.Before(before) {
			return nil
		}
		_, revision, _ := f.replica.current(t.url)
		if revision == t.revision && f.mesh.Assignee(t.url.String()) == nil {
			if err := f.bucket.purge(ctx, t); err != nil {
				return err
			}
		}
		f.replica.forget(t.url, t.revision)
		f.replica.dropOldestTombstone()
	}
}
