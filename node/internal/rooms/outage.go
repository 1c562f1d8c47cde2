package rooms

import (
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
)

// failoverTime is how long after a failover members may still be kept from returning: logins wait for elections, joins
// need the new owner, and clients that lose one node after another back off.
const failoverTime = 10 * time.Second

// maxReviewDelay is how late a review may be before the service concludes that its process was paused.
const maxReviewDelay = 500 * time.Millisecond

// An outageWatch notices when the service could not hear its members, because its process was paused or its node was
// cut off from the cluster. Their silence in that time is no evidence against them.
type outageWatch struct {
	working time.Time // when the service last ran and could be reached
	excused time.Time // until when members may still be reconnecting after an outage
}

// mark records that the service runs and can be reached. It must be called at each such review.
func (w *outageWatch) mark(now time.Time) {
	w.excused = w.excusedUntil(now)
	w.working = now
}

// excusedUntil allows for clients that pause between their attempts to connect for as long as an outage has lasted.
func (w *outageWatch) excusedUntil(now time.Time) time.Time {
	outage := now.Sub(w.working) - reviewInterval
	if outage <= maxReviewDelay {
		return w.excused
	}
	return later(w.excused, now.Add(min(outage, longOutage)))
}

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

// graceStart returns the earliest time from which the wait for a missing member may count.
func (s *Service) graceStart() time.Time {
	start := s.outages.excusedUntil(time.Now())
	if c := s.options.Cluster; c != nil {
		return later(start, c.failovers.excusedUntil())
	}
	return start
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
