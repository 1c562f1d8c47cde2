// Package embedded runs a cluster inside a test's own process. For child processes, see testbed.Cluster.
package embedded

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/node/server"
)

// Members returns a copy of a configuration for each member, with a data folder of its own. One member alone is a
// single durable node. It is for a test that starts its servers itself.
func Members(t testing.TB, size int, shared server.Config) []server.Config {
	configs := slices.Repeat([]server.Config{shared}, size)
	for i := range configs {
		configs[i].DataDir = t.TempDir()
	}
	if size > 1 {
		routes := ports.Reserve(t, size)
		for i, route := range routes {
			configs[i].Cluster = &server.Cluster{Members: routes, Listen: route, Secret: testbed.ClusterSecret}
		}
	}
	return configs
}

// A Cluster is servers with storage.
type Cluster struct {
	Configs []server.Config  // a change applies from a member's next start
	Nodes   []*server.Server // nil for a member that does not run
	t       testing.TB
}

// NewCluster prepares the Members, on free loopback ports. They are closed when the test ends.
func NewCluster(t testing.TB, size int, shared server.Config) *Cluster {
	shared.Listen = testbed.AnyPort
	c := &Cluster{Configs: Members(t, size, shared), Nodes: make([]*server.Server, size), t: t}
	t.Cleanup(c.Close)
	return c
}

// StartCluster is NewCluster and Start.
func StartCluster(t testing.TB, size int, shared server.Config) *Cluster {
	t.Helper()
	c := NewCluster(t, size, shared)
	c.Start()
	return c
}

// Start starts the members that do not run, and waits for them.
func (c *Cluster) Start() {
	c.t.Helper()
	failures := make([]error, len(c.Nodes))
	var starts sync.WaitGroup
	for i, node := range c.Nodes {
		if node == nil {
			starts.Go(func() { c.Nodes[i], failures[i] = server.Start(c.Configs[i]) })
		}
	}
	starts.Wait()
	testbed.Check(c.t, errors.Join(failures...))
}

// Owner waits until a running member owns the queues, and returns its index.
func (c *Cluster) Owner() (owner int) {
	c.t.Helper()
	testbed.Eventually(c.t, "a node owns the queues", func() bool {
		owner = slices.IndexFunc(c.Nodes, func(n *server.Server) bool { return n != nil && n.Services().Broker != nil })
		return owner >= 0
	})
	return owner
}

// Kill closes a member, because only a process can crash. It fails the test if the member does not run. Start brings
// it back.
func (c *Cluster) Kill(i int) {
	c.t.Helper()
	if c.Nodes[i] == nil {
		c.t.Fatalf("cannot kill node %d, which does not run", i)
	}
	c.Nodes[i].Close()
	c.Nodes[i] = nil
}

// AwaitCopies waits until the cluster can lose any member. All must run, with Config.Metrics.
func (c *Cluster) AwaitCopies() {
	c.t.Helper()
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, fmt.Sprint("http://", n.Addr(server.Metrics), "/metrics"))
	}
	testbed.AwaitCopies(c.t, urls...)
}

// Close closes all running members at once.
func (c *Cluster) Close() {
	var closes sync.WaitGroup
	for _, node := range c.Nodes {
		if node != nil {
			closes.Go(node.Close)
		}
	}
	closes.Wait()
	clear(c.Nodes)
}
