package node

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// WatchConnections calls changed whenever a runtime's socket opens or ends, at any node of the cluster, until stop is
// called. The calls are in order. changed runs under a lock of the node, so it must not block or call the node.
func (n *Node) WatchConnections(changed func(runtime address.Address, connected bool)) (stop func()) {
	return n.WatchRuns(func(runtime address.Address, change ConnectionChange) {
		changed(runtime, change != Disconnected)
	})
}

// WatchRuns is WatchConnections for a caller that must tell a new run of a program from a reconnect.
func (n *Node) WatchRuns(changed func(runtime address.Address, change ConnectionChange)) (stop func()) {
	return n.connections.watch(changed)
}

// A ConnectionChange says what has happened to a runtime's socket.
type ConnectionChange uint8

// The kinds of ConnectionChange.
const (
	Disconnected ConnectionChange = iota
	Reconnected
	// NewRun means that the runtime has connected without asking to resume a session. That is how each run of a program
	// begins. The same run does so again only if it has missed the answer.
	NewRun
)

type connectionWatcher func(address.Address, ConnectionChange)

// A connectionWatch passes on the news that a runtime has connected or disconnected.
type connectionWatch struct {
	node *Node

	mu       sync.Locker // routeTable.mu
	watchers map[*connectionWatcher]struct{}
}

func newConnectionWatch(n *Node) *connectionWatch {
	return &connectionWatch{node: n, mu: n.routes.locker(), watchers: map[*connectionWatcher]struct{}{}}
}

func (w *connectionWatch) watch(changed connectionWatcher) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.watchers[&changed] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.watchers, &changed)
	}
}

// opened reports that a route points to a new socket. mu is held.
func (w *connectionWatch) opened(r *route, returning bool) {
	w.node.rechecks.opened(r)
	change := NewRun
	if returning {
		change = Reconnected
	}
	for changed := range w.watchers {
		(*changed)(r.url, change)
	}
}

// ended reports that a runtime has disconnected, also to all clients with a handle for it. mu is held.
func (w *connectionWatch) ended(r *route) {
	r.leftAt.Store(time.Now().Unix())
	r.notify(frame.NoticeNoRuntime)
	w.node.rechecks.ended(r)
	for changed := range w.watchers {
		(*changed)(r.url, Disconnected)
	}
}
