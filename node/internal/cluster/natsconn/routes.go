package natsconn

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// activeWithin is how recently a follower must have answered to count as active. It exceeds Raft's heartbeat interval.
const activeWithin = 1500 * time.Millisecond

// Unrouted returns the name of a member that follows a stream's leader although this server has no route to it, or "".
func (s *Server) Unrouted(ctx context.Context, c *Conn) string {
	routes, err := s.running.Load().Routez(nil)
	if err != nil {
		return ""
	}
	unrouted := func(peer *jetstream.PeerInfo) bool {
		routed := slices.ContainsFunc(routes.Routes, func(r *server.RouteInfo) bool { return r.RemoteName == peer.Name })
		active := !peer.Offline && peer.Active > 0 && peer.Active < activeWithin
		return active && !routed && peer.Name != s.options.ServerName
	}
	for _, info := range c.AskLeaders(ctx, s.streams()) {
		if i := slices.IndexFunc(info.Cluster.Replicas, unrouted); i >= 0 {
			return info.Cluster.Replicas[i].Name
		}
	}
	return ""
}

// streams returns the names of the streams of which this server has a replica.
func (s *Server) streams() (names []string) {
	for name := range s.localReplicas() {
		names = append(names, name)
	}
	return names
}

// StepDown passes the leadership of this server's streams to a follower that has answered in the last three seconds. It
// reports whether the server led any.
func (s *Server) StepDown() (led bool) {
	running := s.running.Load()
	for _, name := range s.streams() {
		if running.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, name) {
			_ = running.JetStreamStepdownStream(server.DEFAULT_GLOBAL_ACCOUNT, name) // fails if the stream is gone
			led = true
		}
	}
	return led
}
