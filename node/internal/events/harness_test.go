package events

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

const (
	meshTimeout = 2 * time.Second
	allEvents   = "$SYS.events.#"
)

var quiet = slog.New(slog.DiscardHandler)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A network connects the meshes of a test in virtual time.
type network struct {
	mu    sync.Mutex
	nodes map[*node]bool
}

// A node is the part of a server that runs whoever owns the queues.
type node struct {
	network  *network
	mesh     *mesh.Mesh // nil on a single node
	members  *Members
	subjects map[string]func([]byte)
}

// startNode starts a single node on a nil network.
func (w *network) startNode() *node {
	n := &node{network: w, subjects: map[string]func([]byte){}}
	if w == nil {
		n.members = NewMembers(nil)
		return n
	}
	n.mesh = mesh.New(mesh.Config{
		Transport: n, Timeout: meshTimeout, Logger: quiet, Confirm: func(context.Context) error { return nil },
	})
	n.members = NewMembers(n.mesh)
	w.mu.Lock()
	w.nodes[n] = true
	w.mu.Unlock()
	must(0, n.mesh.Start())
	return n
}

func (n *node) MaxPacket() int { return 64 << 10 }

func (n *node) Subscribe(subject string, handle func([]byte)) (func() error, error) {
	n.network.mu.Lock()
	defer n.network.mu.Unlock()
	n.subjects[subject] = handle
	return func() error { return nil }, nil
}

func (n *node) Publish(subject string, packet []byte) error {
	n.network.mu.Lock()
	defer n.network.mu.Unlock()
	for to := range n.network.nodes {
		if handle := to.subjects[subject]; handle != nil && n.network.nodes[n] {
			go handle(slices.Clone(packet))
		}
	}
	return nil
}

// stop lets the node say goodbye, unless it is killed.
func (n *node) stop(killed bool) {
	if n.mesh == nil {
		return
	}
	if !killed {
		n.mesh.Close()
	}
	n.network.mu.Lock()
	delete(n.network.nodes, n)
	n.network.mu.Unlock()
	go n.mesh.Close()
}

// users stands in for the authenticator, which knows the users of all nodes.
type users struct {
	mu      sync.Mutex
	online  map[Subject]bool
	changed func(Subject)
}

func (u *users) set(s Subject, online bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.online[s] = true; !online {
		delete(u.online, s)
	}
	if u.changed != nil {
		u.changed(s)
	}
}

func (u *users) Watch(changed func(Subject), _ func()) func() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.changed = changed
	return func() { u.Watch(nil, nil) }
}

func (u *users) All() []Subject {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Collect(maps.Keys(u.online))
}

func (u *users) Has(s Subject) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.online[s]
}

// An owner is one term of a node as the owner of the queues, with a durable subscription to all events.
type owner struct {
	t         *testing.T
	node      *node
	disk      *journaltest.Log // nil in memory
	journal   *journal.Journal
	broker    *broker.Memory
	logs      *roomlog.Store
	publisher *Publisher
	received  chan *broker.Delivery
	stop      func() // of the publisher
}

func (o *owner) Deliver(d *broker.Delivery) { o.received <- d }

func startOwner(t *testing.T, config destinations.Config, n *node, u *users, disk *journaltest.Log, l *laggard) *owner {
	o := &owner{t: t, node: n, disk: disk, received: make(chan *broker.Delivery, 1<<12)}
	o.broker = &broker.Memory{Budget: budget.New(64 << 20)}
	resolver := must(destinations.New("localhost", config, o.broker))
	o.logs = roomlog.New(roomlog.Options{Retention: resolver.RoomLog, Broker: o.broker})
	if disk != nil {
		o.journal = disk.Open(t)
		must(0, o.logs.Restore(o.journal))
		must(0, o.broker.Restore(o.journal))
	}
	if l != nil {
		l.subscribe(o.broker, resolver.Settings(allEvents))
	}
	subscription := must(o.broker.Subscription(broker.ID{Name: "backend"}, resolver.Settings(allEvents)))
	subscription.Bind(broker.Binding{Filter: allEvents, Pattern: true, QoS: 1})
	must(subscription.Consume(o, broker.ConsumerOptions{})).Grant(1 << 30)
	o.publisher = must(New(Options{
		Config: config.Events, Broker: o.broker, Syntax: resolver.Syntax(), Users: u, Members: n.members, Logger: quiet,
	}))
	o.logs.OnChange(o.publisher.LogChanged)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { o.publisher.Run(ctx) })
	o.stop = func() {
		cancel()
		running.Wait()
	}
	return o
}

// crash returns what is on the disk. It also checks that the publisher gives back all its memory.
func (o *owner) crash() (left *journaltest.Log) {
	if o.disk != nil {
		o.journal.Close()
		left = o.disk.Crash()
	}
	o.stop()
	used, held := o.broker.Budget.UsedBy(budget.Subscriptions), o.publisher.memory.total
	if o.publisher.Close(); o.broker.Budget.UsedBy(budget.Subscriptions) != used-int64(held) {
		o.t.Error("the publisher keeps memory")
	}
	return left
}
