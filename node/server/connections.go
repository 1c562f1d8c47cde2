package server

import (
	"os"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/connections"
	"github.com/hyroute/hyroute/runtime/address"
)

// newDirectory returns the node's list of connections. In a cluster, it must be called before the mesh starts.
func newDirectory(s *Server) *connections.Directory {
	d := connections.New(connections.Sources{
		Auth:   s.services.Auth,
		Names:  func(runtime address.Address) []string { return s.node.Names(runtime) },
		Socket: func(runtime address.Address) (int, time.Duration) { return s.node.SocketState(runtime) },
		Rooms: func(runtime address.Address) int {
			bytes := s.services.rooms.partitions().Backlog(runtime)
			if q := s.owner.current.Load(); q != nil {
				bytes += q.native.rooms.Backlog(runtime)
			}
			return bytes
		},
		Consumers: func(visit func(id string, bytes int)) {
			byGuard := func(g broker.Guard, bytes int) {
				id, _ := connections.ClientOf(g)
				visit(id, bytes)
			}
			if q := s.owner.current.Load(); q != nil {
				q.broker.Memory.VisitBacklogs(byGuard)
			}
			if t := s.services.topics; t != nil {
				t.broker.VisitBacklogs(byGuard)
			}
		},
	})
	if s.member != nil {
		d.Join(s.member.Mesh(), s.nodeName())
	}
	return d
}

// nodeName tells the nodes of a cluster apart.
func (s *Server) nodeName() string {
	if folder := s.storage.folder; folder != nil {
		return folder.Member
	}
	host, _ := os.Hostname() // without it, the address alone must do
	if listener := s.Addr(HTTP); listener != nil {
		return host + "/" + listener.String()
	}
	return host
}
