package rooms

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/lag"
)

// failoverTime is how long after a failover members may still be kept from returning: logins wait for elections, joins
// need the new owner, and clients that lose one node after another back off.
const failoverTime = 10 * time.Second

// A failoverWatch notices when the cluster loses a node or its queue owner.
type failoverWatch struct {
	mu      sync.Mutex
	peers   []*mesh.Peer
	term    string // of the last owner that served
	excused time.Time
}

func (w *failoverWatch) observe(peers []*mesh.Peer, holder lease.Holder) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ownerLost := w.term != "" && (!holder.Serving || holder.Term != w.term)
	if ownerLost || slices.ContainsFunc(w.peers, (*mesh.Peer).Gone) {
		w.excused = time.Now().Add(failoverTime)
	}
	w.peers = peers
	if holder.Serving {
		w.term = holder.Term
	}
}

func (w *failoverWatch) excusedUntil() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.excused
}

// graceStart returns from when to count the wait for a member that has been missing since a time. That is later if the
// node has lagged, the service was paused or cut off, or the cluster has failed over.
func (s *Service) graceStart(since time.Time) time.Time {
	start := later(lag.Source(s.options.Node.GraceExtension).Start(since), s.outages.ExcusedUntil())
	if c := s.options.Cluster; c != nil {
		return later(start, c.failovers.excusedUntil())
	}
	return start
}

// lagOf is Service.graceStart for a client that a node may still be connecting.
func lagOf(s *Service, client lag.Client) lag.Source {
	own := func(since time.Time) time.Duration { return s.graceStart(since).Sub(since) }
	return s.options.Node.Excuses().Extend(own, client)
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
