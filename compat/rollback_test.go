package compat

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/logclient"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// A rollingCluster has three nodes whose builds are changed one at a time.
type rollingCluster struct {
	t     *testing.T
	flags func(i int) []string
	nodes [3]meteredNode
}

func embeddedCluster(t *testing.T) *rollingCluster {
	members, dir := ports.Reserve(t, 3), t.TempDir()
	return &rollingCluster{t: t, flags: func(i int) []string {
		return append(testbed.MemberFlags(members, i), "--data", fmt.Sprint(dir, "/", i))
	}}
}

func externalCluster(t *testing.T) *rollingCluster {
	server, err := natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true, JetStream: true, StoreDir: t.TempDir(),
	})
	check(t, err)
	server.Start()
	t.Cleanup(server.Shutdown)
	if !server.ReadyForConnections(testbed.Timeout) {
		t.Fatal("NATS did not start")
	}
	return &rollingCluster{t: t, flags: func(int) []string { return []string{"--nats", server.ClientURL()} }}
}

// launch stops node i if it runs, and starts the build in its place.
func (c *rollingCluster) launch(i int, b testbed.Build, config string) meteredNode {
	if old := c.nodes[i].Node; old != nil {
		_ = old.Stop(syscall.SIGTERM, testbed.Timeout) // a refused node has no exit status of 0
	}
	file, metrics := filepath.Join(c.t.TempDir(), "node.yaml"), ports.Reserve(c.t, 1)[0]
	check(c.t, os.WriteFile(file, []byte(config), 0o600))
	flags := append(c.flags(i), "--api", "--metrics", metrics, "--config", file, "--cluster-timeout", "5s")
	c.nodes[i] = meteredNode{b.NewNode(c.t, flags...), metrics}
	check(c.t, c.nodes[i].Launch(c.t.Context()))
	return c.nodes[i]
}

func (c *rollingCluster) startAll(b testbed.Build, config string) {
	for i := range c.nodes {
		c.launch(i, b, config)
	}
	c.awaitService()
}

// awaitService waits until every node is ready and takes a message.
func (c *rollingCluster) awaitService() {
	c.t.Helper()
	for _, n := range c.nodes {
		check(c.t, n.AwaitReady(c.t.Context()))
		n.awaitQueues(c.t)
	}
}

func (c *rollingCluster) owner() (i int) {
	c.t.Helper()
	testbed.Eventually(c.t, "an owner", func() bool {
		i = slices.IndexFunc(c.nodes[:], func(n meteredNode) bool { return n.shows("queue_owner") })
		return i >= 0
	})
	return i
}

// expectRefusal rolls node i back. It must exit or never start, while the others go on.
func (c *rollingCluster) expectRefusal(i int, release testbed.Build) {
	t := c.t
	t.Helper()
	others := slices.Delete(slices.Clone(c.nodes[:]), i, i+1)
	reports := func() int { return strings.Count(others[0].Output()+others[1].Output(), "stays out") }
	before := reports()
	old := c.launch(i, release, "")
	err := old.Await(t.Context(), "a refusal", func() bool { return reports() > before || old.URL() != "" })
	if !errors.Is(err, process.ErrExited) || !strings.Contains(old.Output(), "it has format 3") {
		check(t, err)
	}
	for _, n := range others {
		n.awaitQueues(t)
	}
	if old.URL() != "" {
		t.Fatalf("%s has started on data that it cannot read:\n%s", release.Name, old.Output())
	}
}

func (n meteredNode) awaitQueues(t *testing.T) {
	t.Helper()
	client := http.Client{Timeout: 2 * timeouts.Short}
	check(t, n.Await(t.Context(), "a confirmed message", func() bool {
		response, err := client.Post(n.HTTP()+"/api/v1/queues/orders", "application/json", strings.NewReader("1"))
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	}))
}

func (n meteredNode) awaitFormat(t *testing.T, format int, oldest string) {
	t.Helper()
	want := fmt.Sprintf("\nhyroute_storage_format_info{format=\"%d\",oldest_release=%q,", format, oldest)
	check(t, n.Await(t.Context(), want, func() bool {
		response, err := http.Get("http://" + n.metrics + "/metrics")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body)
		return strings.Contains(string(text), want)
	}))
	line := fmt.Sprintf("format=%d oldest_release=%s", format, oldest)
	check(t, n.Await(t.Context(), line, func() bool { return strings.Contains(n.Output(), line) }))
}

// TestRollback rolls a cluster back after it has offloaded logs. A release that reads them takes over, one node at a
// time. Any other is refused by the first node, whether or not that one owned the queues.
func TestRollback(t *testing.T) { sampleReleases(t, third, testRollback) }

func testRollback(t *testing.T, release, current testbed.Build) {
	const config = "limits: {memory: 4MiB}"
	c := embeddedCluster(t)
	c.startAll(current, config)
	useLogs(t, c.nodes[0].Node, 0, true)
	for _, n := range c.nodes {
		n.awaitFormat(t, 3, fourth)
	}
	owner := c.owner()
	if release.Name < fourth {
		for _, i := range []int{(owner + 1) % 3, owner} {
			c.expectRefusal(i, release)
			c.launch(i, current, config)
			c.awaitService()
		}
		return
	}
	for _, i := range []int{(owner + 1) % 3, owner, (owner + 2) % 3} {
		c.launch(i, release, config)
		c.awaitService()
	}
	c.launch(0, current, config)
	c.awaitService()
	c.nodes[0].awaitFormat(t, 3, fourth) // which an owner of 0.4.0 does not announce
	useLogs(t, c.nodes[0].Node, 1, false)
}

// TestRollbackOnExternalNATS lets the release come back while it reads the data. Then events raise the format.
func TestRollbackOnExternalNATS(t *testing.T) { sampleReleases(t, third, testRollbackOnExternalNATS) }

func testRollbackOnExternalNATS(t *testing.T, release, current testbed.Build) {
	c := externalCluster(t)
	c.startAll(current, "")
	writer, err := logclient.Connect(t.Context(), c.nodes[0].URL())
	check(t, err)
	_, err = writer.Append(t.Context(), "doc", 1, "entry")
	check(t, err)
	writer.Close()
	c.nodes[0].awaitFormat(t, 2, third)
	c.launch(2, release, "")
	c.awaitService()

	for _, i := range []int{2, 1, 0} {
		c.launch(i, current, "events: {publish: [logs]}")
		c.awaitService()
	}
	c.nodes[0].awaitFormat(t, 3, fourth)
	if release.Name < fourth {
		c.expectRefusal(c.owner(), release)
		return
	}
	c.launch(c.owner(), release, "")
	c.awaitService()
}
