package reroute

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

const maxPause = 8 // the longest pause between two surveys, in timeouts

// A Rerouter moves the connections of one node, and the leaders of its streams, between external NATS servers.
type Rerouter struct {
	// Conns maps each connection to the streams without which it cannot work. They exist once the cluster serves.
	Conns   map[*natsconn.Conn][]string
	Streams []string      // all streams that the node may have
	Timeout time.Duration // of the cluster

	suspected atomic.Bool
}

// Suspect reports that another node is silent. The Rerouter then checks whether a NATS server is the cause.
func (r *Rerouter) Suspect() { r.suspected.Store(true) }

// Run works until ctx ends.
func (r *Rerouter) Run(ctx context.Context) {
	var pause time.Duration
	var next time.Time
	for sleep.For(ctx, r.Timeout/2) == nil {
		suspected := r.suspected.Swap(false)
		if !suspected && r.streamsAreHealthy(ctx) {
			pause = 0
			next = time.Time{}
			continue
		}
		if time.Now().Before(next) {
			continue
		}
		r.reroute(ctx)
		next = time.Now().Add(pause)
		pause = min(pause+r.Timeout/2, maxPause*r.Timeout)
	}
}

// streamsAreHealthy reports whether each connection hears its streams' leaders, and those their followers.
func (r *Rerouter) streamsAreHealthy(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/4)
	defer cancel()
	for conn, streams := range r.Conns {
		answers := conn.AskLeaders(ctx, streams)
		for _, stream := range streams {
			if info := answers[stream]; info == nil || lostFollower(info.Cluster) {
				return false
			}
		}
	}
	return true
}

// reroute moves each connection to a server that hears more than its current one in two consecutive rounds. A node or
// server that has failed is missing at every server, and so causes no move.
func (r *Rerouter) reroute(ctx context.Context) {
	var model *natsconn.Conn
	for conn := range r.Conns {
		model = conn
	}
	if len(model.Servers()) < 2 {
		return
	}
	s := openSurvey(model, r.Streams, r.Timeout/4)
	defer s.close()
	first := s.listen(ctx)
	second := s.listen(ctx)
	s.moveLeaders(first, second)
	for conn := range r.Conns {
		from := conn.NATS.ConnectedServerId()
		to := better(from, first, second)
		if to == "" || ctx.Err() != nil {
			continue
		}
		conn.Logger.Warn("moving to a NATS server that reaches more of the cluster",
			"from", conn.NATS.ConnectedServerName(), "to", s.probes[to].conn.NATS.ConnectedServerName())
		_ = conn.MoveTo(s.probes[to].url) // fails only if the connection is closed
	}
}
