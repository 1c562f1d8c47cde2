package host

import (
	"errors"

	"github.com/hyroute/hyroute/internal/machine"
	"github.com/hyroute/hyroute/internal/serving"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/session"
)

// serverCore is the machine.Machine of a runtime that is part of a node.
type serverCore struct {
	hooks  *serving.Hooks
	engine *engine.Engine

	live, departed int // bytes that are charged
}

func (s *serverCore) open(c engine.Config) (machine.Machine, []engine.Effect, error) {
	c.Quiet = true // with more clients than the log of routes holds, each message would be logged
	core, effects, err := engine.New(c)
	if err != nil {
		return nil, nil, err
	}
	core.Serve()
	core.SetCosts(session.Costs{Session: serving.SessionCost, Departed: serving.DepartedCost, Prepaid: s.hooks.Prepaid})
	s.engine = core
	return s, effects, nil
}

func (s *serverCore) Step(now engine.Instant, events ...engine.Event) ([]engine.Effect, error) {
	if s.departed > 0 {
		s.engine.Shed(s.hooks.Excess())
	}
	effects := s.engine.Step(now, events...)
	s.charge(s.engine.LiveSessions()*serving.SessionCost, s.engine.DepartedBytes())
	for _, effect := range effects {
		if e, ok := effect.(*engine.PresenceChanged); ok && s.hooks.Presence != nil {
			s.hooks.Presence(e.Peer.String(), e.Status == "live")
		}
		if e, ok := effect.(*engine.SessionReset); ok && e.Reason == session.Outdated && s.hooks.Outdated != nil {
			s.hooks.Outdated(e.Peer)
		}
	}
	return effects, nil
}

func (s *serverCore) charge(live, departed int) {
	if live != s.live || departed != s.departed {
		s.hooks.Charge(live-s.live, departed-s.departed)
		s.live = live
		s.departed = departed
	}
}

func (s *serverCore) Snapshot() ([]byte, error) {
	return nil, errors.New("a node's own runtime has no store")
}

func (s *serverCore) Close() error {
	s.charge(0, 0)
	s.engine = nil
	return nil
}
