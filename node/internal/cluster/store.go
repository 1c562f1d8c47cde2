package cluster

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	changeTimeout = 30 * time.Second // outlasts an election
	pendingAfter  = time.Second
)

var errPending = errors.New("the registration of this name is waiting for JetStream")

// store implements engine.Store. It reads from the replica, and writes to the bucket with compare-and-set.
type store struct {
	ctx     context.Context
	bucket  *bucket
	replica *replica
	mesh    *mesh.Mesh
	pending *mesh.Table
	limit   int
	writing [1024]sync.Mutex // striped by URL, so that local changes do not conflict in the bucket
}

func newStore(ctx context.Context, b *bucket, r *replica, m *mesh.Mesh, limit int) *store {
	m.Handle(mesh.RegistryChange, func(_ *mesh.Peer, record []byte) {
		if revision, n := binary.Uvarint(record); n > 0 {
			_ = r.apply(stored{revision, record[n:]}) // the follower also reads a bad value, and logs it
		}
	})
	return &store{ctx: ctx, bucket: b, replica: r, mesh: m, pending: m.Table(mesh.PendingNames, nil), limit: limit}
}

// Observe implements node.Cluster.
func (s *store) Observe(observer func(before, after *engine.Entry)) { s.replica.observe(observer) }

// Read implements engine.Store. For a name whose registration is delayed it returns errPending. If the name were
// reported as unknown, receivers would refuse the messages that its runtime has already sent.
func (s *store) Read(url address.Address) (engine.Entry, error) {
	e, err := s.replica.entries.Read(url)
	if err != nil && (s.pending.Own(url.String()) != "" || len(s.pending.Rows(url.String())) > 0) {
		return e, errPending
	}
	return e, err
}

// Find implements engine.Store.
func (s *store) Find(by engine.Query) ([]engine.Entry, error) { return s.replica.entries.Find(by) }

// Count serves engine.Count.
func (s *store) Count(runtime address.Address) int { return s.replica.entries.Count(runtime) }

// Change implements engine.Store. When it returns, every reachable node has applied the change.
func (s *store) Change(url address.Address, change func(*engine.Entry) (*engine.Entry, error)) error {
	written, err := s.write(url, change)
	if written {
		s.mesh.Sync()
	}
	return err
}

func (s *store) write(url address.Address, change func(*engine.Entry) (*engine.Entry, error)) (bool, error) {
	ctx, cancel := context.WithTimeout(s.ctx, changeTimeout)
	defer cancel()
	lock := &s.writing[crc32.ChecksumIEEE([]byte(url.String()))%uint32(len(s.writing))]
	lock.Lock()
	defer lock.Unlock()
	defer s.markIfSlow(url)()
	for purged := false; ; {
		current, revision, size := s.replica.current(url)
		before := valueOf(current)
		next, err := change(current)
		if err != nil || valueOf(next) == before {
			return false, err
		}
		if current == nil && size >= s.limit {
			return false, engine.ErrFull
		}
		data, err := encode(url, next)
		if err != nil {
			return false, err
		}
		if purged {
			revision = 0
		}
		now, err := s.bucket.swap(ctx, url, revision, data)
		if err != nil {
			return false, fmt.Errorf("the registry cannot write to JetStream: %w", err)
		}
		purged = now.revision == 0
		if purged {
			continue
		}
		if err := s.replica.apply(now); err != nil {
			return false, err
		}
		if bytes.Equal(now.data, data) {
			s.mesh.Broadcast(mesh.RegistryChange, binary.AppendUvarint(nil, now.revision), data)
			return true, nil
		}
	}
}

func (s *store) markIfSlow(url address.Address) (unmark func()) {
	marked := make(chan struct{})
	timer := time.AfterFunc(pendingAfter, func() {
		s.pending.Set(url.String(), present)
		close(marked)
	})
	return func() {
		if !timer.Stop() {
			<-marked
			s.pending.Set(url.String(), "")
		}
	}
}
