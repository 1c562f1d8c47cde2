package server

import (
	"context"

	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// watchClock creates the clock by which stored data ages. Only a single node records its steps: a cluster's data has
// times from all members, and the mesh keeps a member with a wrong clock from writing any.
func (s *Server) watchClock(ctx context.Context) {
	s.services.clock = wallclock.New(wallclock.System)
	if s.storage == nil || s.config.clustered() {
		return
	}
	recorder := &wallclock.Recorder{Clock: s.services.clock, File: s.storage.folder, Logger: s.config.Logger}
	recorder.Load()
	s.services.runs = s.services.clock
	s.group.Go(func() { recorder.Run(ctx) })
}
