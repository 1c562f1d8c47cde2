package natsconn

import (
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/internal/sleep"
)

const (
	// voteSubject, followed by the name of a Raft group, is where a candidate asks for votes.
	voteSubject = "$NRG.V."
	// stepDownInterval bounds how long a damaged member leads one of its whole streams.
	stepDownInterval = 20 * time.Millisecond
)

// optionsBarring returns options with which the server votes for the leaders of these streams, but cannot be elected:
// its requests for votes do not leave it. Stepping down would come too late, because a new leader at once copies its
// gaps to a member that is behind.
func (s *Server) optionsBarring(streams []string) (*server.Options, error) {
	options := s.options.Clone()
	if len(streams) == 0 {
		return options, nil
	}
	groups, err := s.files.folder.RaftGroups(streams)
	if err != nil {
		return nil, err
	}
	export := &server.SubjectPermission{}
	for _, group := range groups {
		export.Deny = append(export.Deny, voteSubject+group)
	}
	options.Cluster.Permissions = &server.RoutePermissions{Export: export}
	return options, nil
}

// barIncompleteStreams applies optionsBarring to the running server.
func (s *Server) barIncompleteStreams() error {
	s.restarting.Lock()
	defer s.restarting.Unlock()
	streams := s.files.incompleteStreams()
	if slices.Equal(streams, s.barred) {
		return nil
	}
	options, err := s.optionsBarring(streams)
	if err != nil {
		return err
	}
	if err := s.running.Load().ReloadOptions(options); err != nil {
		return err
	}
	s.barred = streams
	return nil
}

// leadNothingWhileDamaged keeps the other members from reading or copying an incomplete copy, until ctx ends.
func (s *Server) leadNothingWhileDamaged(ctx context.Context) {
	report := rate.Sometimes{Interval: reportInterval}
	for ctx.Err() == nil {
		if s.files.err() == nil {
			select {
			case <-s.files.damaged:
			case <-ctx.Done():
			}
			continue
		}
		if err := s.barIncompleteStreams(); err != nil {
			report.Do(func() { s.log.logger.Error("cannot keep this damaged member from being elected", "error", err) })
		}
		s.StepDown()
		sleep.For(ctx, stepDownInterval)
	}
}
