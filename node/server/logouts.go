package server

import (
	"context"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/logouts"
)

// followLogouts creates and runs this node's table of logouts. In a cluster, it must be called before the mesh starts.
func (s *Server) followLogouts(ctx context.Context) {
	var others *mesh.Mesh
	if s.member != nil {
		others = s.member.Mesh()
	}
	table := logouts.NewTable(s.services.Auth.Logouts(), s.services.Budget, others)
	s.services.logouts = table
	s.group.Go(func() { table.Run(ctx) })
}

// openLogouts opens the queue owner's store of logouts. It must be called before MQTT restores its will messages.
func (q *queues) openLogouts() (err error) {
	if q.logouts, err = logouts.Open(q.services.logouts, q.broker.Admission()); err == nil {
		q.group.Go(func() { q.logouts.Run(q.ctx) })
	}
	return err
}
