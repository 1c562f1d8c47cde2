// Package bubble starts a whole node on an in-memory network, for tests inside synctest.Test. There, waiting takes no
// real time and nothing else takes any of the bubble's, so a test uses the product's real durations and asserts exact
// ones.
//
// The node must keep its queues in memory, and have no STUN, TURN, JWKS URL or workers, which use real sockets. The
// STOMP, MQTT and AMQP clients of package testclient reach it through Login.Dial.
package bubble

import (
	"cmp"
	"net/http"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/server"
)

// A Node is a running node. Its TCP listeners, its webhooks and its links to other domains use Network.
type Node struct {
	*server.Server
	Network *memnet.Network
	Client  *http.Client // dials on Network

	t      testing.TB
	domain string
}

// Start starts a node on a network of its own. The node is closed when the test ends.
func Start(t testing.TB, c server.Config) *Node {
	t.Helper()
	return StartOn(t, new(memnet.Network), c)
}

// StartOn is Start on a network that has other listeners, such as another node or a webhook's endpoint.
func StartOn(t testing.TB, network *memnet.Network, c server.Config) *Node {
	t.Helper()
	c.Listen = cmp.Or(c.Listen, "127.0.0.1:0")
	c.InMemory = c.DataDir == "" && c.NATS == nil
	s, err := server.StartContext(memnet.NewContext(t.Context(), network), c)
	testbed.Check(t, err)
	t.Cleanup(s.Close)
	client := network.Client()
	t.Cleanup(client.CloseIdleConnections)
	return &Node{Server: s, Network: network, Client: client, t: t, domain: c.Domain}
}

// HTTP returns the URL of the node's HTTP listener, without a path.
func (n *Node) HTTP() string { return "http://" + n.Addr(server.HTTP).String() }

// Connect starts a runtime that uses only the relay, and waits until others can reach it. The runtime is closed when
// the test ends.
func (n *Node) Connect(o host.Options) *host.Runtime {
	n.t.Helper()
	return n.connect(n.URL(), o)
}

// ConnectRouted is Connect through a router of its own, which can cut or stall this runtime's connection.
func (n *Node) ConnectRouted(o host.Options) (*host.Runtime, *testbed.Router) {
	n.t.Helper()
	router := n.StartRouter()
	return n.ConnectThrough(router, o), router
}

// StartRouter starts a router that forwards to the node.
func (n *Node) StartRouter() *testbed.Router { return testbed.StartRouterOn(n.t, n.Network, n.URL()) }

// ConnectThrough is Connect through this router, whose links the test may have shaped.
func (n *Node) ConnectThrough(router *testbed.Router, o host.Options) *host.Runtime {
	n.t.Helper()
	return n.connect(router.URL, o)
}

func (n *Node) connect(url string, o host.Options) *host.Runtime {
	n.t.Helper()
	o.Domain = cmp.Or(o.Domain, n.domain)
	o.NoDirect = true
	if o.Dial == nil {
		o.Dial = n.Network.Dial
	}
	r, err := host.Connect(n.t.Context(), url, o)
	testbed.Check(n.t, err)
	n.t.Cleanup(func() { r.Close() })
	testbed.Check(n.t, r.Ready(n.t.Context()))
	return r
}
