package node

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/node/internal/registry"
	"github.com/hyroute/hyroute/node/internal/static"
	"github.com/hyroute/hyroute/node/internal/upload"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Node serves one domain as an http.Handler: WebSockets at /ws, /mqtt and /ws/<protocol>, the catalogue at
// /.well-known/protocolstub/, and static files at all other paths. Its methods are safe for concurrent use.
type Node struct {
	config   Config
	counters counters
	tasks    *tasks
	runID    string // tells a returning client whether this is the process that has its session

	static    *static.Files
	catalogue catalogue
	sockets   *socketTable
	admission *admission
	lag       *lagMeter

	routes      *routeTable
	departed    *departedSessions
	watches     *peerWatches
	connections *connectionWatch
	rechecks    *recheckNotifier
	registry    *registry.Registry
	allocations *allocationTable
	wakeups     *wakeups
	excuses     *lag.Excuses
	heartbeats  heartbeats
	uploads     upload.Gate
	feeds       *fanout.Hub

	// These fields are set only in a cluster.
	mesh       *mesh.Mesh
	directory  *directory
	forwarder  forwarder
	reconciler *registry.Reconciler
}

// New returns a running Node, which the caller must Close. It fails if the configuration is invalid or the node cannot
// join its cluster.
func New(c Config) (*Node, error) {
	if err := c.fill(); err != nil {
		return nil, err
	}
	n := &Node{config: c, tasks: newTasks(c.Clock), static: static.New(c.Web, c.Policy), runID: identity.Nonce()}
	var local engine.Bus
	if c.Cluster != nil {
		n.mesh, local = c.Cluster.Mesh(), c.Cluster.Local()
	}
	n.catalogue, n.sockets, n.routes = newCatalogue(&n.config), newSocketTable(n), newRouteTable(n)
	n.lag = newLagMeter(n)
	n.excuses = newExcuses(n)
	n.admission = newAdmission(n.lag.awaitServices)
	n.departed = &departedSessions{node: n}
	n.watches = newPeerWatches(n)
	n.connections = newConnectionWatch(n)
	n.rechecks = newRecheckNotifier(n)
	n.allocations, n.wakeups = newAllocationTable(n.mesh), newWakeups(n)
	n.registry = registry.New(registry.Config{
		Domain: c.Domain, Engine: c.Engine, LocalBus: local, Auth: c.Auth, Budget: c.Budget, Logger: c.Logger,
		Now: n.registryTime, After: n.tasks.after, AbsentAfter: c.Limits.AbsentAfter, KeepEntry: c.Limits.KeepEntry,
		Entries: c.Limits.Entries, AllEntries: c.Limits.AllEntries, ForgetAfter: c.Limits.ForgetAfter,
		EntrySize: c.Limits.EntrySize, AnswerSize: c.Limits.Queue,
		Connected: n.routes.connected, HasSession: n.routes.hasSession,
		ConnectedHere: n.routes.connectedHere, Abandoned: n.routes.abandoned,
		AllocatedTo: n.allocations.holder, CutOff: n.cutOff, Assigned: n.assigned, ClockTrusted: n.clockTrusted,
		TellPeers: n.routes.tellPeers, Mark: n.markNotice, Lag: n.sessionLag,
	})
	var err error
	n.feeds, err = fanout.New(feedDirectory{n}, n.mesh)
	if err == nil && n.clustered() {
		err = n.joinCluster()
	}
	if err != nil {
		n.Close()
		return nil, err
	}
	n.tasks.startUntilStop(n.lag.run)
	return n, nil
}

// ServeHTTP implements http.Handler.
func (n *Node) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/ws", r.URL.Path == "/mqtt", n.config.Protocols[protocolOf(r)] != nil:
		n.sockets.ServeHTTP(w, r) // MQTT libraries look at /mqtt by default
	case strings.HasPrefix(r.URL.Path, cataloguePath):
		n.catalogue.ServeHTTP(w, r)
	default:
		n.static.ServeHTTP(w, r)
	}
}

// Close closes all sockets with code 1001, cancels all timers, closes Config.Cluster, and waits for the node's tasks to
// end. Later WebSocket requests get 503. A second Close only waits.
func (n *Node) Close() {
	if n.tasks.stop() {
		sessions := n.routes.logOutAll()
		for _, c := range n.sockets.list() {
			c.goAway()
		}
		for _, s := range sessions {
			s.end()
		}
		n.registry.Close()
		if n.clustered() {
			n.config.Cluster.Close()
		}
	}
	n.tasks.wait()
}

const dropSlowClient drops.Reason = "slow-client"

// Stats are a node's counters since it started.
type Stats struct {
	Frames        uint64 // session frames relayed
	FrameBytes    uint64
	RefusedFrames uint64 // answered with a NOTICE; the sender's session sends them again or reports a failure
	Messages      uint64 // JSON messages routed
	SlowClients   uint64 // sockets closed because they did not read
	Entries       int64  // current number of registry entries
}

type counters struct {
	frames, frameBytes, refusedFrames, messages, slowClients atomic.Uint64
}

// Stats returns the current counters.
func (n *Node) Stats() Stats {
	c := &n.counters
	return Stats{
		Frames: c.frames.Load(), FrameBytes: c.frameBytes.Load(), RefusedFrames: c.refusedFrames.Load(),
		Messages: c.messages.Load(), SlowClients: c.slowClients.Load(), Entries: n.registry.Len(),
	}
}

// Names returns the addresses that a runtime has registered, in order.
func (n *Node) Names(runtime address.Address) []string { return n.registry.Names(runtime) }

// ReviewNames removes the registry entries and closes the direct connections that the current rules no longer allow.
// Call it after changing the rules of Config.Auth.
func (n *Node) ReviewNames() {
	for url, login := range n.routes.reviewLogins() {
		n.registry.Review(url, login)
	}
	n.watches.reviewAll()
}

// Prekey returns the signed prekey of a runtime, and whether the runtime is connected to any node of the cluster. The
// prekey is empty if the runtime has none or is not connected.
func (n *Node) Prekey(runtime address.Address) (prekey string, connected bool) {
	if r, _, _ := n.routes.locate(runtime); r != nil {
		return r.prekey()
	}
	return "", false
}

// tasks tracks the node's goroutines and timer callbacks, so that Close can wait for them.
type tasks struct {
	clock  Clock
	mu     sync.Mutex
	group  sync.WaitGroup
	ctx    context.Context
	cancel func() // called with mu held
}

func newTasks(clock Clock) *tasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &tasks{clock: clock, ctx: ctx, cancel: cancel}
}

// enter registers a task and reports true, unless the node is closing. The caller must then call leave.
func (t *tasks) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped() {
		return false
	}
	t.group.Add(1)
	return true
}

func (t *tasks) leave()                { t.group.Done() }
func (t *tasks) start(f func())        { t.group.Go(f) }
func (t *tasks) wait()                 { t.group.Wait() }
func (t *tasks) done() <-chan struct{} { return t.ctx.Done() }
func (t *tasks) stopped() bool         { return t.ctx.Err() != nil }

// startUntilStop runs a task whose context ends with stop.
func (t *tasks) startUntilStop(f func(context.Context)) { t.group.Go(func() { f(t.ctx) }) }

// after runs f as a task after d, unless the node is closed or stop is called first.
func (t *tasks) after(d time.Duration, f func()) (stop func() bool) {
	return t.clock.AfterFunc(d, func() {
		if t.enter() {
			defer t.leave()
			f()
		}
	})
}

// stop makes all later calls of enter fail, and reports whether this was the first call of stop.
func (t *tasks) stop() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := !t.stopped()
	t.cancel()
	return first
}
