// Package natstest runs embedded NATS servers for tests.
package natstest

import (
	"context"
	"crypto/rand"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

// A Server can be stopped and started again on the same folder. It stops at the end of the test.
type Server struct {
	Config natsconn.Embedded // for the next Start

	t       testing.TB
	running *natsconn.Server
}

// Single starts one server.
func Single(t testing.TB) *Server { return start(t, "single", nil) }

// Cluster starts three servers, and returns when they can create replicated streams.
func Cluster(t testing.TB) (servers []*Server) {
	t.Helper()
	SkipWithoutClusters(t)
	members := ports.Reserve(t, 3)
	secret := rand.Text()
	for i, listen := range members {
		cluster := &natsconn.Cluster{Listen: listen, Members: members, Secret: secret}
		servers = append(servers, start(t, fmt.Sprint("n", i), cluster))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*timeouts.Long)
	defer cancel()
	for _, s := range servers {
		probe := s.Connect("probe")
		if _, err := probe.Bucket(ctx, jetstream.KeyValueConfig{Bucket: "ready"}); err != nil {
			t.Fatal(err)
		}
		probe.Close()
	}
	return servers
}

// SkipWithoutClusters skips a test on a system where an embedded server cannot be a member.
func SkipWithoutClusters(t testing.TB) {
	t.Helper()
	if err := natsconn.CheckClusterSupport(); err != nil {
		t.Skip(err)
	}
}

func start(t testing.TB, name string, cluster *natsconn.Cluster) *Server {
	t.Helper()
	s := &Server{t: t, Config: natsconn.Embedded{Dir: t.TempDir(), Name: name, Cluster: cluster}}
	s.Start()
	t.Cleanup(s.Stop)
	return s
}

// Start starts a stopped server. Connections from before stay dead.
func (s *Server) Start() {
	s.t.Helper()
	running, err := s.Config.Start()
	if err != nil {
		s.t.Fatal(err)
	}
	s.running = running
}

// ReadError is that of the running server.
func (s *Server) ReadError(since time.Time) error { return s.running.ReadError(since) }

// Stop stops the server.
func (s *Server) Stop() { s.running.Close() }

// Connect opens a connection until the end of the test. Domains share no subjects, streams or buckets.
func (s *Server) Connect(domain string) *natsconn.Conn {
	s.t.Helper()
	c, err := s.running.Connect(domain)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(c.Close)
	return c
}
