package reroute

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

const maxPause = 8 // the longest pause between two surveys, in timeouts

// A Rerouter moves the connections of one node between external NATS servers.
type Rerouter struct {
	// Conns maps each connection to the stream that it needs most.
	Conns   map[*natsconn.Conn]string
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
		if !suspected && r.leadersAnswer(ctx) {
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

func (r *Rerouter) leadersAnswer(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/4)
	defer cancel()
	for conn, stream := range r.Conns {
		if len(conn.AskLeaders(ctx, []string{stream})) == 0 {
			return false
		}
	}
	return true
}

// reroute moves each connection to a server that hears more than its current one in two consecutive rounds. A node or
// server that has failed is missing at every server, and so causes no move.
func (r *Rerouter) reroute(ctx context.Context) {
	var streams []string
	var model *natsconn.Conn
	for conn, stream := range r.Conns {
		model = conn
		streams = append(streams, stream)
	}
	if len(model.Servers()) < 2 {
		return
	}
	s := openSurvey(model, streams, r.Timeout/4)
	defer s.close()
	first := s.listen(ctx)
	second := s.listen(ctx)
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
