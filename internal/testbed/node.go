package testbed

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/process"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// AnyPort lets the node choose a free loopback port.
const AnyPort = "127.0.0.1:0"

// A Node is a `hyroute serve` process. It implements testclient.Node.
type Node struct{ process.Process }

// NewNode prepares a node for the domain localhost. It is killed when the test ends.
func (b Build) NewNode(t testing.TB, flags ...string) *Node {
	args := append([]string{b.Path("bin/hyroute"), "serve", "--listen", AnyPort, "--no-web"}, flags...)
	n := &Node{process.Process{Args: args, Dir: b.Root}}
	t.Cleanup(n.Close)
	return n
}

// StartNode is NewNode and Start. It fails the test if the node does not start.
func (b Build) StartNode(t testing.TB, flags ...string) *Node {
	t.Helper()
	n := b.NewNode(t, flags...)
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	return n
}

// Use makes the node's next start run another build.
func (n *Node) Use(b Build) {
	n.Args[0] = b.Path("bin/hyroute")
	n.Dir = b.Root
}

// Start runs the node and waits until it is ready. The members of a new cluster need StartAll.
func (n *Node) Start() error {
	if err := n.Launch(context.Background()); err != nil {
		return err
	}
	return n.AwaitReady(context.Background())
}

// AwaitReady waits for the start-up lines and for /readyz.
func (n *Node) AwaitReady(ctx context.Context) error {
	client := http.Client{Timeout: timeouts.Scale(time.Second), Transport: &http.Transport{DisableKeepAlives: true}}
	return n.Await(ctx, "the start-up lines and /readyz", func() bool {
		if n.URL() == "" || slices.ContainsFunc([]string{"stomp", "mqtt", "amqp"}, func(listener string) bool {
			return slices.Contains(n.Args, "--"+listener) && n.Addr(listener) == nil
		}) {
			return false
		}
		response, err := client.Get(n.HTTP() + "/readyz")
		if err != nil {
			return false
		}
		response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

// Printed returns the last word of the start-up line with this prefix, or "".
func (n *Node) Printed(prefix string) string {
	for line := range strings.Lines(n.Output()) {
		if line, whole := strings.CutSuffix(line, "\n"); whole && strings.HasPrefix(line, prefix) {
			return strings.Replace(line[strings.LastIndexByte(line, ' ')+1:], "localhost", "127.0.0.1", 1)
		}
	}
	return ""
}

// URL returns that of the node's WebSocket.
func (n *Node) URL() string { return n.Printed("The Message Node of ") }

// HTTP returns the origin of the node's routes.
func (n *Node) HTTP() string {
	return strings.Replace(strings.TrimSuffix(n.URL(), "/ws"), "ws", "http", 1)
}

// MetricsURL returns that of the node's metrics, or "" without --metrics.
func (n *Node) MetricsURL() string { return n.Printed("Metrics ") }

// Addr returns the address of the stomp, mqtt or amqp listener, or nil.
func (n *Node) Addr(listener string) net.Addr {
	at, err := net.ResolveTCPAddr("tcp", n.Printed(strings.ToUpper(listener)+" is at "))
	if err != nil || at.Port == 0 {
		return nil
	}
	return at
}
