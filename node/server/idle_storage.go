package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/storage/datadir"
	"github.com/hyroute/hyroute/node/internal/storage/durable"
)

const (
	doneSubject = "transfer-done"
	replicaWait = time.Minute
)

var errNodeRunning = errors.New("a node of this domain is running; stop all of them first")

// A folderRule says whether an export or import may create the data folder.
type folderRule bool

const (
	mustExist folderRule = false
	mayBeNew  folderRule = true
)

// idleStorage is a domain's storage, opened without a node.
type idleStorage struct{ *storage }

func openIdleStorage(ctx context.Context, c *Config, rule folderRule) (s idleStorage, err error) {
	if err := c.fill(); err != nil {
		return s, err
	}
	if !c.durable() {
		return s, errors.New("name the node's storage with --data or --nats")
	}
	if c.DataDir != "" && rule == mustExist {
		if m, err := datadir.Inspect(c.DataDir, c.manifest()); err == nil && m.Format == 0 {
			return s, c.inFolder(errors.New("no node has stored anything there"))
		}
	}
	s.storage = &storage{config: c}
	if err := s.open(ctx); err != nil {
		s.close()
		return s, err
	}
	return s, nil
}

// withIdleStorage opens the storage and runs task. It cancels task if a node of the domain turns out to be running. A
// single node needs no such check, because it locks its data folder.
func withIdleStorage(
	ctx context.Context, c *Config, rule folderRule, task func(context.Context, idleStorage) error,
) error {
	s, err := openIdleStorage(ctx, c, rule)
	if err != nil {
		return err
	}
	defer s.close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if c.clustered() {
		err = s.watchForNodes(ctx, cancel)
	}
	if err == nil {
		err = task(ctx, s)
	}
	switch {
	case err == nil && c.Cluster != nil:
		s.dismissAssistants()
	case err != nil && ctx.Err() != nil && !errors.Is(err, context.Cause(ctx)):
		return context.Cause(ctx)
	case errors.Is(err, durable.ErrDamaged):
		return c.inFolder(err)
	}
	return err
}

// watchForNodes calls found if there is traffic from a running node. It returns after JetStream is available and enough
// time has passed for a running node to have sent something.
func (s idleStorage) watchForNodes(ctx context.Context, found context.CancelCauseFunc) error {
	_, err := s.relay.NATS.Subscribe(s.relay.Subject(">"), func(m *nats.Msg) {
		if m.Subject != s.relay.Subject(doneSubject) {
			found(errNodeRunning)
		}
	})
	if err != nil {
		return err
	}
	reported := time.Now()
	err = natsconn.Retry(ctx, func(ctx context.Context) error {
		if time.Since(reported) > logInterval {
			s.config.Logger.Warn("waiting for JetStream; the other members of a --cluster must run with --assist")
			reported = time.Now()
		}
		_, err := s.journal.JetStream.AccountInfo(ctx)
		return err
	})
	if err == nil && sleep.For(ctx, min(s.config.clusterTimeout(), defaultClusterTimeout)) != nil {
		return context.Cause(ctx)
	}
	return err
}

// findJournal returns an error if the domain has no journal, so that a wrong domain does not produce an empty archive.
// A single node needs no such check, because the manifest of its data folder names the domain.
func (s idleStorage) findJournal(ctx context.Context) error {
	if !s.config.clustered() {
		return nil
	}
	err := natsconn.Retry(ctx, func(ctx context.Context) error {
		_, err := s.journal.JetStream.Stream(ctx, s.journalOptions().Stream)
		return err
	})
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return fmt.Errorf("nothing is stored for the domain %s", s.config.Domain)
	}
	return err
}

// storedKey returns the seed of the node's key, or nil for a cluster that has only ever used node.key.
func (s idleStorage) storedKey(ctx context.Context) (seed []byte, err error) {
	if !s.config.clustered() {
		return s.folder.Key.Seed(), nil
	}
	err = natsconn.Retry(ctx, func(ctx context.Context) error {
		bucket, err := s.journal.JetStream.KeyValue(ctx, s.journal.Name("node"))
		if err != nil {
			return err
		}
		entry, err := bucket.Get(ctx, "key")
		if err == nil {
			seed = entry.Value()
		}
		return err
	})
	if errors.Is(err, jetstream.ErrBucketNotFound) || errors.Is(err, jetstream.ErrKeyNotFound) {
		return nil, nil
	}
	return seed, err
}

func (s idleStorage) replaceKey(ctx context.Context, seed []byte) error {
	if !s.config.clustered() {
		key, err := identity.FromSeed(seed)
		if err != nil {
			return err
		}
		return s.folder.ReplaceKey(key)
	}
	bucket, err := s.journal.Bucket(ctx, jetstream.KeyValueConfig{Bucket: "node"})
	if err != nil {
		return err
	}
	return natsconn.Retry(ctx, func(ctx context.Context) error {
		_, err := bucket.Put(ctx, "key", seed)
		return err
	})
}

// awaitReplicas gives the slowest replica time to catch up before its member stops. A majority of the replicas already
// has all data.
func (s idleStorage) awaitReplicas(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, replicaWait)
	defer cancel()
	err := natsconn.Retry(ctx, func(ctx context.Context) error {
		stream, err := s.journal.JetStream.Stream(ctx, s.journalOptions().Stream)
		if err != nil {
			return err
		}
		behind := func(p *jetstream.PeerInfo) bool { return !p.Current || p.Lag > 0 }
		if cluster := stream.CachedInfo().Cluster; cluster != nil && slices.ContainsFunc(cluster.Replicas, behind) {
			return natsconn.ErrTryAgain
		}
		return nil
	})
	if err != nil {
		s.config.Logger.Warn("one copy of the imported data is not complete yet; it catches up when the cluster runs")
	}
}

// dismissAssistants tells the members that run AssistExport or AssistImport to stop. A member that misses the message
// can be interrupted safely.
func (s idleStorage) dismissAssistants() {
	conn := s.relay.NATS
	answers, err := conn.SubscribeSync(conn.NewInbox())
	if err == nil {
		err = conn.PublishRequest(s.relay.Subject(doneSubject), answers.Subject, nil)
	}
	for i := 1; i < clusterSize && err == nil; i++ {
		_, err = answers.NextMsg(drainTimeout)
	}
}

func assist(ctx context.Context, c *Config, rule folderRule) error {
	if c.Cluster == nil {
		return errors.New("--assist is for the members of a --cluster")
	}
	s, err := openIdleStorage(ctx, c, rule)
	if err != nil {
		return err
	}
	defer s.close()
	done, err := s.relay.NATS.SubscribeSync(s.relay.Subject(doneSubject))
	if err != nil {
		return err
	}
	m, err := done.NextMsgWithContext(ctx)
	if err == nil && m.Respond(nil) == nil {
		_ = s.relay.NATS.FlushTimeout(drainTimeout) // the other member also stops if the answer is lost
	}
	return err
}
