package overloadtest

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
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
		owner := nodes.owner()
		killed := time.Now()
		owner.Kill()
		nodes.awaitCrowd(c, owner)
		t.Logf("failover %d: the crowd was back after %v", n, time.Since(killed).Round(100*time.Millisecond))
		testbed.Check(t, owner.Start())
		nodes.awaitCopies()
		nodes.awaitCrowd(c, nil)
		require(t, "no client ends", c.forEach((*client).checkAlive))
		require(t, "every client hears", c.checkHearing(t.Context(), timeouts.Long))
	}
}

// A cluster is three processes with storage.
type cluster struct {
	t     *testing.T
	nodes []*testbed.Node
	urls  []string
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{t: t}
	addresses := ports.Reserve(t, 2*clusterSize)
	members := addresses[clusterSize:]
	for i, member := range members {
		node := testbed.Current().NewNode(t, "--listen", addresses[i], "--data", t.TempDir(), "--metrics", testbed.AnyPort,
			"--cluster", strings.Join(members, ","), "--cluster-listen", member, "--cluster-secret", secret)
		testbed.Check(t, node.Launch(t.Context()))
		c.nodes = append(c.nodes, node)
		c.urls = append(c.urls, "ws://"+addresses[i]+"/ws")
	}
	t.Cleanup(c.logOutputIfFailed)
	for _, node := range c.nodes {
		testbed.Check(t, node.AwaitReady(t.Context()))
	}
	c.awaitCopies()
	return c
}

func (c *cluster) logOutputIfFailed() {
	for i, node := range c.nodes {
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

func (c *cluster) owner() (owner *testbed.Node) {
	require(c.t, "the cluster has an owner", await(func() error {
		for _, owner = range c.nodes {
			if metricsOf(owner)["hyroute_queue_owner"] == 1 {
				return nil
			}
		}
		return fmt.Errorf("none of %d nodes owns the queues", len(c.nodes))
	}))
	return owner
}

// awaitCopies waits until the cluster can lose any node.
func (c *cluster) awaitCopies() {
	require(c.t, "the copies catch up", await(func() error {
		for i, node := range c.nodes {
			m := metricsOf(node)
			if m["hyroute_storage_copy_complete"] == 0 || m["hyroute_replicas_current"] < m["hyroute_replicas"] {
				return fmt.Errorf("node %d is behind", i)
			}
		}
		return nil
	}))
}

// awaitCrowd waits until the nodes other than dead have all consumers and members. It sends no messages, because a
// client's own traffic could make up for a lost notice.
func (c *cluster) awaitCrowd(all *crowd, dead *testbed.Node) {
	err := await(func() error {
		var consumers, members int
		for _, node := range c.nodes {
			if node != dead {
				m := metricsOf(node)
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

// metricsOf returns the metrics that are integers, or none if the node does not answer.
func metricsOf(node *testbed.Node) map[string]int {
	client := http.Client{Timeout: timeouts.Short}
	response, err := client.Get(node.Printed("Metrics "))
	if err != nil {
		return nil
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return nil
	}
	metrics := map[string]int{}
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if number, err := strconv.Atoi(value); err == nil {
			metrics[name] = number
		}
	}
	return metrics
}
