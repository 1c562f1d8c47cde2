package mesh

import (
	"context"
	"sync/atomic"
	"time"
)

// quorum decides whether this node is cut off. A node that still sees most of the cluster is not cut off. A node that
// sees fewer members cannot tell a partition from crashes, and asks Config.Confirm.
type quorum struct {
	mesh     *Mesh
	onCutOff func()
	cutOff   atomic.Bool
	lastTick atomic.Pointer[time.Time]

	// Guarded by Mesh.mu.
	size       int // the cluster's size; shrinks only when a node shuts down gracefully or Confirm succeeds
	unheard    int // ticks since the node's own beacon came back
	minority   int // ticks without a majority
	confirming bool
}

// stalled reports whether the process was paused for so long that its peers have timed it out.
func (q *quorum) stalled() bool { return time.Since(*q.lastTick.Load()) > q.mesh.config.Timeout }

func (q *quorum) tick(limit int, stalled bool) {
	m := q.mesh
	nodes := len(m.Peers()) + 1
	if nodes < q.size && !q.confirming {
		q.confirming = true
		m.group.Go(func() { q.confirm(nodes) })
	}
	q.minority++
	if 2*nodes > q.size {
		q.minority = 0
	}
	q.unheard++
	was := q.cutOff.Load()
	cutOff := stalled || q.unheard > limit || q.minority > limit/4 || was && q.minority > 0
	q.cutOff.Store(cutOff)
	q.lastTick.Store(new(time.Now()))
	switch {
	case cutOff && !was:
		m.config.Logger.Warn("cut off from the cluster; sending clients to other nodes", "reachable", nodes, "of",
			q.size)
		q.shed()
	case was && !cutOff:
		m.config.Logger.Warn("back in the cluster", "nodes", nodes)
	}
}

// shed sends the clients to other nodes.
func (q *quorum) shed() {
	if q.onCutOff != nil {
		q.onCutOff()
	}
}

func (q *quorum) confirm(nodes int) {
	m := q.mesh
	ctx, cancel := context.WithTimeout(m.ctx, m.config.Timeout)
	defer cancel()
	err := m.config.Confirm(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	q.confirming = false
	if err == nil {
		q.size = max(nodes, len(m.Peers())+1)
	}
}
