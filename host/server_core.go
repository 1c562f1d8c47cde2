package host

import (
	"errors"

	"github.com/hyroute/hyroute/host/machine"
	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/runtime/engine"
)

// serverCore is the machine.Machine of a runtime that is part of a node.
type serverCore struct {
	hooks   *serving.Hooks
	engine  *engine.Engine
	charged int // sessions
}

func (s *serverCore) open(c engine.Config) (machine.Machine, []engine.Effect, error) {
	c.Quiet = true // with more clients than the log of routes holds, each message would be logged
	core, effects, err := engine.New(c)
	if err != nil {
		return nil, nil, err
	}
	core.Serve()
	s.engine = core
	return s, effects, nil
}

func (s *serverCore) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	effects := s.engine.Step(now, events...)
	s.charge(s.engine.LiveSessions())
	for _, effect := range effects {
		if e, ok := effect.(*engine.PresenceChanged); ok && s.hooks.Presence != nil {
			s.hooks.Presence(e.Peer.String(), e.Status == "live")
		}
	}
	return effects, nil
}

func (s *serverCore) charge(sessions int) {
	if sessions != s.charged {
		s.hooks.Charge((sessions - s.charged) * serving.SessionCost)
		s.charged = sessions
	}
}

func (s *serverCore) Snapshot() ([]byte, error) {
	return nil, errors.New("a node's own runtime has no store")
}

func (s *serverCore) Close() error {
	s.charge(0)
	s.engine = nil
	return nil
}
