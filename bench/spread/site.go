//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/process"
)

const members = 3 // of a cluster

// A layout says which servers a site has.
type layout struct {
	size    int    // servers that take clients
	cluster bool   // several are members, and otherwise they share a NATS or Redis server
	memory  string // limits.memory, or "" for the default
}

// A site is the servers of one measurement. The queue owner is the first of addresses and of nodes.
type site struct {
	binary    string
	servers   []server
	addresses []string        // where clients connect
	nodes     []*testbed.Node // none with Centrifugo
}

// A server is a process, with its name in a table.
type server struct {
	*process.Process
	role string
}

func startHyroute(ctx context.Context, s *site, l layout) error {
	program, err := filepath.Abs(s.binary)
	if err != nil {
		return err
	}
	var shared []string
	if l.size > 1 && !l.cluster {
		nats, err := servers.NATS(*natsPath)
		if err != nil {
			return err
		}
		s.servers = append(s.servers, server{&nats.Process, "NATS"})
		shared = []string{"--nats", "nats://" + nats.NATS}
	}
	free, err := servers.FreeAddresses(2 * l.size)
	if err != nil {
		return err
	}
	listeners, routes := free[:l.size], free[l.size:]
	for i, at := range listeners {
		storage := shared
		if shared == nil {
			storage = append(testbed.MemberFlags(routes, i), "--data", "data")
		}
		s.nodes = append(s.nodes, newNode(program, at, l.memory, storage))
	}
	err = testbed.StartAll(ctx, s.nodes...)
	if err != nil {
		return err
	}
	return s.assignRoles(ctx)
}

func newNode(program, address, memory string, storage []string) *testbed.Node {
	n := new(testbed.Node)
	n.Ports = []string{address}
	n.Args = []string{program, "serve", "--no-web", "--listen", address, "--metrics", testbed.AnyPort}
	n.Args = append(n.Args, storage...)
	if memory != "" {
		n.Files = map[string]string{"node.yaml": "limits: {memory: " + memory + "}\n"}
		n.Args = append(n.Args, "--config", "node.yaml")
	}
	return n
}

func ownsQueues(n *testbed.Node) bool {
	return testbed.Metrics(n.MetricsURL())["hyroute_queue_owner"] == 1
}

// assignRoles puts the queue owner first, so that a position means the same in each round.
func (s *site) assignRoles(ctx context.Context) error {
	err := s.nodes[0].Await(ctx, "a queue owner", func() bool { return slices.ContainsFunc(s.nodes, ownsQueues) })
	if err != nil {
		return err
	}
	owner := max(slices.IndexFunc(s.nodes, ownsQueues), 0)
	s.nodes[0], s.nodes[owner] = s.nodes[owner], s.nodes[0]
	role := "the queue owner"
	for _, n := range s.nodes {
		s.servers = append(s.servers, server{&n.Process, role})
		s.addresses = append(s.addresses, n.Ports[0])
		role = "another node"
	}
	return nil
}

// checkOwner fails if the roles are no longer true.
func (s *site) checkOwner() error {
	if len(s.nodes) > 0 && !ownsQueues(s.nodes[0]) {
		return errors.New("the queue owner has changed, or does not answer")
	}
	return nil
}

// restart stops a node as an operator would, and waits until it is ready again.
func restart(ctx context.Context, n *testbed.Node) error {
	err := n.Stop(syscall.SIGTERM, time.Minute)
	if err != nil {
		return err
	}
	return testbed.StartAll(ctx, n)
}

func startCentrifugo(_ context.Context, s *site, l layout) error {
	settings := `"client": {"insecure": true}, "http_api": {"insecure": true},
		"channel": {"without_namespace": {"history_size": 100, "history_ttl": "300s", "force_recovery": true}}`
	if l.size > 1 {
		redis, err := servers.Redis()
		if err != nil {
			return err
		}
		s.servers = append(s.servers, server{&redis.Process, "Redis"})
		settings += fmt.Sprintf(`, "engine": {"type": "redis", "redis": {"address": %q}}`, redis.Redis)
	}
	for range l.size {
		node, err := servers.Centrifugo(s.binary, settings)
		if err != nil {
			return err
		}
		s.servers = append(s.servers, server{&node.Process, "a node"})
		s.addresses = append(s.addresses, node.HTTP)
	}
	return nil
}

// address spreads clients evenly, as a load balancer would.
func (s *site) address(client int) string { return s.addresses[client%len(s.addresses)] }

func (s *site) close() {
	for _, n := range s.nodes { // after a failed start, they are not among the servers
		n.Close()
	}
	for _, server := range slices.Backward(s.servers) {
		server.Close()
	}
}

func (s *site) roles() (roles []string) {
	for _, server := range s.servers {
		roles = append(roles, server.role)
	}
	return roles
}
