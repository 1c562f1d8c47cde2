package overloadtest

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var clients = flag.Int("clients", 1200, "the clients of that cluster, rounded down to whole rooms")

const clusterSize = 3

func TestFailovers(t *testing.T) {
	tier.Long(t)
	nodes := startCluster(t)
	backend, err := nodes.connect(0)
	testbed.Check(t, err)
	t.Cleanup(func() { backend.Close() })
	c := gather(t, backend, *clients/roomSize*roomSize, nodes.connect)
	require(t, "every client hears", c.checkHearing(t.Context(), timeouts.Long))
	for n := 1; n <= tier.Seeds(10); n++ {
		owner := nodes.Owner()
		killed := time.Now()
		nodes.Kill(owner)
		nodes.awaitCrowd(c, nodes.Nodes[owner])
		t.Logf("failover %d: the crowd was back after %v", n, time.Since(killed).Round(100*time.Millisecond))
		nodes.Start()
		nodes.AwaitCopies()
		nodes.awaitCrowd(c, nil)
		require(t, "no client ends", c.forEach((*client).checkAlive))
		require(t, "every client hears", c.checkHearing(t.Context(), timeouts.Long))
	}
}

// A cluster is three processes with storage.
type cluster struct {
	*testbed.Cluster
	t    *testing.T
	urls []string
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{Cluster: testbed.Current().NewCluster(t, clusterSize, "--metrics", testbed.AnyPort), t: t}
	t.Cleanup(c.logOutputIfFailed)
	c.Start()
	c.urls = c.URLs()
	c.AwaitCopies()
	return c
}

func (c *cluster) logOutputIfFailed() {
	for i, node := range c.Nodes {
		if c.t.Failed() {
			c.t.Logf("node %d:\n%s", i, node.Output())
		}
	}
}

func (c *cluster) connect(index int) (*host.Runtime, error) {
	start := index % clusterSize
	urls := strings.Join(slices.Concat(c.urls[start:], c.urls[:start]), ",")
	return host.Connect(c.t.Context(), urls, host.Options{Domain: "localhost", NoDirect: true})
}

// awaitCrowd waits until the nodes other than dead have all consumers and members. It sends no messages, because a
// client's own traffic could make up for a lost notice.
func (c *cluster) awaitCrowd(all *crowd, dead *testbed.Node) {
	err := await(func() error {
		var consumers, members int
		for _, node := range c.Nodes {
			if node != dead {
				m := testbed.Metrics(node.MetricsURL())
				consumers += m["hyroute_consumers"]
				members += m["hyroute_room_members"]
			}
		}
		if size := len(all.clients); consumers != 2*size || members != size {
			return fmt.Errorf("%d of %d consumers, and %d of %d members", consumers, 2*size, members, size)
		}
		return nil
	})
	if err != nil {
		c.t.Error("the crowd did not return: ", err) // the checks that follow name the clients
	}
}

// await polls until check succeeds, or else returns its last error. It polls seldom, because metrics cost a full node
// much time.
func await(check func() error) error {
	deadline := time.Now().Add(timeouts.Long)
	for {
		err := check()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(500 * time.Millisecond)
	}
}
