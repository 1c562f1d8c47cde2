//go:build linux

package main

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// server is a Message Node, which can be ended and started again.
type server struct {
	process.Process
	stage     *stage
	address   string
	arguments []string // beside where it listens
}

func (st *stage) newServer(address string, arguments ...string) *server {
	p := process.Process{Dir: ".", Ports: []string{address}, Log: &st.nodeLog, Timeout: 15 * time.Second}
	return &server{p, st, address, arguments}
}

// start returns when it listens.
func (s *server) start(ctx context.Context) error {
	settings := s.stage.settings
	s.Args = []string{settings.hyroute, "serve", "--anonymous", "--listen", s.address, "--web", settings.web}
	s.Args = append(s.Args, s.arguments...)
	if err := s.Launch(s.stage.alive); err != nil {
		return err
	}
	return s.AwaitPorts(ctx)
}

// stop ends it as a service manager would.
func (s *server) stop() error { return s.Stop(syscall.SIGTERM, timeouts.Scale(15*time.Second)) }

// again kills it, and starts it after a while with nothing in its memory. It says how long it was away.
func (s *server) again(ctx context.Context, after time.Duration) (away span, err error) {
	away.from = s.stage.since()
	s.stage.note("the node at %s dies", s.address)
	s.Kill()
	if err := sleep.For(ctx, after); err != nil {
		return away, err
	}
	err = s.start(ctx)
	away.to = s.stage.since()
	s.stage.note("the node at %s is back", s.address)
	return away, err
}

// renew starts it again with other arguments.
func (s *server) renew(ctx context.Context, arguments ...string) error {
	s.arguments = arguments
	return errors.Join(s.stop(), s.start(ctx))
}
