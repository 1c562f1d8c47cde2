package rooms_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	meshTimeout = 2 * time.Second
	meshLatency = time.Millisecond
)

// A virtualCluster runs the room services of several nodes in a synctest bubble, where NATS cannot run. The services,
// the coordinator and the mesh are the product's. The test grants the lease, and one relay carries all sessions.
type virtualCluster struct {
	*site     // the relay
	options   rooms.Options
	guest     *auth.Login
	transport meshTransport
	holder    atomic.Pointer[lease.Holder]
	ownerKey  *identity.Key
	terms     int
	runtimes  sync.Map       // all that have connected to the relay
	reroutes  bool           // mesh.Config.Reroutes
	nodes     []*virtualNode // those that run; the first is the queue owner
}

// A virtualNode is one node's room services.
type virtualNode struct {
	link    meshLink
	mesh    *mesh.Mesh
	cluster *rooms.Cluster
	runtime *client

	// These fields are nil unless the node is the queue owner.
	ownerRuntime *client
	wellKnown    *rooms.Service
}

func startVirtualCluster(t *testing.T, nodes int, prepare ...func(*virtualCluster)) *virtualCluster {
	c := &virtualCluster{site: newBubbleSite(t), ownerKey: must(identity.New())}
	for _, change := range prepare {
		change(c)
	}
	c.holder.Store(&lease.Holder{})
	relay := must(node.New(node.Config{Domain: "localhost"}))
	server := &http.Server{Handler: relay}
	go server.Serve(must(c.network.Listen(bubbleAddress)))
	c.options = rooms.Options{
		Auth: auth.New(nil, auth.Options{}), Budget: budget.New(0), Node: relay, Feeds: relay.Feeds(),
		Resolver: must(destinations.New("localhost", destinations.Config{}, &broker.Memory{})),
	}
	relay.WatchConnections(func(runtime address.Address, _ bool) { c.runtimes.Store(runtime, nil) })
	c.guest = must(c.options.Auth.Runtime(address.Address{}))
	t.Cleanup(func() {
		for _, n := range c.nodes {
			n.close()
		}
		relay.Close()
		server.Close()
	})
	for range nodes {
		c.add()
	}
	c.elect()
	c.awaitBalance()
	return c
}

// Holder implements rooms.Lease.
func (c *virtualCluster) Holder() (lease.Holder, <-chan struct{}) { return *c.holder.Load(), nil }

func (c *virtualCluster) startRuntime(o host.Options) *client {
	r := c.connect(o)
	check(c.t, r.Ready(c.ctx))
	c.notifyAll()
	return r
}

// notifyAll does what a node does when a service comes or goes. This relay takes the services for clients.
func (c *virtualCluster) notifyAll() {
	for runtime := range c.runtimes.Range {
		c.options.Node.Recheck(runtime.(address.Address))
	}
}

func (c *virtualCluster) add() *virtualNode {
	quiet := slog.New(slog.DiscardHandler)
	n := &virtualNode{runtime: c.startRuntime(host.Options{})}
	n.link.meshTransport = &c.transport
	n.mesh = mesh.New(mesh.Config{
		Transport: &n.link, Timeout: meshTimeout, Logger: quiet, Reroutes: c.reroutes,
		Confirm: func(context.Context) error { return nil },
	})
	n.cluster = rooms.NewCluster(n.mesh, c, quiet)
	check(c.t, n.mesh.Start())
	check(c.t, n.cluster.Start(n.runtime.Runtime, c.options))
	c.nodes = append(c.nodes, n)
	return n
}

// elect makes the first node the queue owner.
func (c *virtualCluster) elect() {
	c.terms++
	c.holder.Store(&lease.Holder{Term: fmt.Sprint("term ", c.terms), Serving: true})
	n := c.nodes[0]
	n.mesh.SetOwner(true)
	o := c.options
	o.Cluster = n.cluster
	n.ownerRuntime = c.startRuntime(host.Options{Name: "destinations", Key: c.ownerKey})
	n.wellKnown = must(rooms.Start(n.ownerRuntime.Runtime, o))
}

// stopNode shuts a node down gracefully.
func (c *virtualCluster) stopNode(n *virtualNode) {
	n.cluster.Leave()
	c.removeNode(n)
	if n.wellKnown != nil {
		c.elect()
	}
}

// removeNode closes a node without moving its rooms first.
func (c *virtualCluster) removeNode(n *virtualNode) {
	n.close()
	c.notifyAll()
	c.nodes = slices.DeleteFunc(c.nodes, func(other *virtualNode) bool { return other == n })
}

// close cuts the runtimes off before it closes them, because a server closes its relay first.
func (n *virtualNode) close() {
	n.runtime.moveTo(nil)
	if n.wellKnown != nil {
		n.ownerRuntime.moveTo(nil)
		n.ownerRuntime.Close()
		n.wellKnown.Close()
	}
	n.runtime.Close()
	n.mesh.Close()
}

// stats adds up the node's services, as its metrics do.
func (n *virtualNode) stats() rooms.Stats {
	all := n.cluster.Stats()
	if n.wellKnown != nil {
		more := n.wellKnown.Stats()
		all.Members += more.Members
		all.Partitions += more.Partitions
	}
	return all
}

func (c *virtualCluster) awaitBalance() {
	c.t.Helper()
	eventually(c.t, "the partitions are spread", func() bool {
		time.Sleep(20 * time.Millisecond)
		var counts []int
		for _, n := range c.nodes {
			counts = append(counts, n.stats().Partitions)
		}
		return balanced(counts, 0)
	})
}

// roomAt finds a room that a node serves.
func (c *virtualCluster) roomAt(n *virtualNode, through *client) string {
	return findRoom(c.t, through, func() int { return n.stats().Members })
}

// A meshTransport delivers each packet after meshLatency.
type meshTransport struct {
	subscribers sync.Map // the subject of each *meshSubscriber
}

type meshSubscriber struct {
	link    *meshLink
	mu      sync.Mutex
	handle  func([]byte)
	packets [][]byte // in flight
}

func (*meshTransport) MaxPacket() int { return 64 << 10 }

// send queues the packet, because timers of the same instant run in any order.
func (s *meshSubscriber) send(packet []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.packets = append(s.packets, packet)
	time.AfterFunc(meshLatency, s.deliverFirst)
}

func (s *meshSubscriber) deliverFirst() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handle(s.packets[0])
	s.packets = s.packets[1:]
}

// A meshLink is one node's connection to the meshTransport.
type meshLink struct {
	*meshTransport
	cut     atomic.Bool              // the node reaches nothing
	dropsTo atomic.Pointer[meshLink] // the node that gets none of this one's packets
}

func (l *meshLink) Subscribe(subject string, handle func([]byte)) (stop func() error, err error) {
	s := &meshSubscriber{link: l, handle: handle}
	l.subscribers.Store(s, subject)
	return func() error {
		l.subscribers.Delete(s)
		return nil
	}, nil
}

func (l *meshLink) Publish(subject string, packet []byte) error {
	for key, subscribed := range l.subscribers.Range {
		s := key.(*meshSubscriber)
		if subscribed == subject && l.reaches(s.link) {
			s.send(slices.Clone(packet))
		}
	}
	return nil
}

func (l *meshLink) reaches(to *meshLink) bool {
	return !l.cut.Load() && !to.cut.Load() && l.dropsTo.Load() != to
}
