package testbed

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/ports"
)

// ClusterSecret is that of all clusters that this process starts.
var ClusterSecret = rand.Text() + rand.Text()

// MemberFlags returns the flags of the member that listens at routes[i]. A single node gets none.
func MemberFlags(routes []string, i int) []string {
	if len(routes) == 1 {
		return nil
	}
	return []string{
		"--cluster", strings.Join(routes, ","), "--cluster-listen", routes[i], "--cluster-secret", ClusterSecret,
	}
}

// StartAll launches the nodes that do not run, and then waits until all are ready.
func StartAll(ctx context.Context, nodes ...*Node) error {
	for _, n := range nodes {
		if n.PID() != 0 {
			continue
		}
		if err := n.Launch(ctx); err != nil {
			return err
		}
	}
	for _, n := range nodes {
		if err := n.AwaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// A Cluster is node processes with storage. One of size 1 is a single durable node. For nodes inside the test's own
// process, see package embedded.
type Cluster struct {
	Nodes []*Node
	t     testing.TB
}

// FormCluster makes members of nodes that have a data folder, and have not started yet.
func FormCluster(t testing.TB, nodes ...*Node) *Cluster {
	routes := ports.Reserve(t, len(nodes))
	for i, n := range nodes {
		n.Args = append(n.Args, MemberFlags(routes, i)...)
	}
	return &Cluster{Nodes: nodes, t: t}
}

// NewCluster prepares members that keep their addresses and data through restarts. They are killed when the test ends.
func (b Build) NewCluster(t testing.TB, size int, flags ...string) *Cluster {
	var nodes []*Node
	for _, address := range ports.Reserve(t, size) {
		own := []string{"--listen", address, "--data", t.TempDir()}
		nodes = append(nodes, b.NewNode(t, slices.Concat(own, flags)...))
	}
	return FormCluster(t, nodes...)
}

// StartCluster is NewCluster and Start.
func (b Build) StartCluster(t testing.TB, size int, flags ...string) *Cluster {
	t.Helper()
	c := b.NewCluster(t, size, flags...)
	c.Start()
	return c
}

// Start launches the members that do not run, and waits until all are ready.
func (c *Cluster) Start() {
	c.t.Helper()
	Check(c.t, StartAll(c.t.Context(), c.Nodes...))
}

// URLs returns those of the members' WebSockets.
func (c *Cluster) URLs() (urls []string) {
	for _, n := range c.Nodes {
		urls = append(urls, n.URL())
	}
	return urls
}

// Owner waits until a running member has logged that it owns the queues, and returns its index.
func (c *Cluster) Owner() (owner int) {
	c.t.Helper()
	owns := func(n *Node) bool {
		if n.PID() == 0 {
			return false
		}
		log := n.Output()
		gained := strings.LastIndex(log, "now owns the queues")
		return len(c.Nodes) == 1 || gained > strings.LastIndex(log, "no longer owns the queues")
	}
	poll(c.t, "a node owns the queues", 20*time.Millisecond, func() bool {
		owner = slices.IndexFunc(c.Nodes, owns)
		return owner >= 0
	})
	return owner
}

// Kill ends a member as a crash would. It fails the test if the member does not run. Start brings it back.
func (c *Cluster) Kill(i int) {
	c.t.Helper()
	if c.Nodes[i].PID() == 0 {
		c.t.Fatalf("cannot kill node %d, which does not run", i)
	}
	c.Nodes[i].Kill()
}

// AwaitCopies waits until the cluster can lose any member. All must run, with --metrics.
func (c *Cluster) AwaitCopies() {
	c.t.Helper()
	var urls []string
	for _, n := range c.Nodes {
		if n.MetricsURL() == "" {
			c.t.Fatal("AwaitCopies needs the flag --metrics")
		}
		urls = append(urls, n.MetricsURL())
	}
	AwaitCopies(c.t, urls...)
}

// AwaitCopies waits until the metrics at all URLs show complete and current copies. It polls seldom, because metrics
// cost a full node much time.
func AwaitCopies(t testing.TB, metricsURLs ...string) {
	t.Helper()
	behind := func(url string) bool {
		m := Metrics(url)
		return m["hyroute_storage_copy_complete"] == 0 || m["hyroute_replicas_current"] < m["hyroute_replicas"]
	}
	poll(t, "the copies have caught up", 500*time.Millisecond, func() bool {
		return !slices.ContainsFunc(metricsURLs, behind)
	})
}
