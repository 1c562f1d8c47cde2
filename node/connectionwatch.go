package node

import (
	"sync"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// WatchConnections calls changed whenever a runtime's socket opens or ends, at any node of the cluster, until stop is
// called. The calls are in order. changed runs under a lock of the node, so it must not block or call the node.
func (n *Node) WatchConnections(changed func(runtime address.Address, connected bool)) (stop func()) {
	return n.connections.watch(changed)
}

// A connectionWatch passes on the news that a runtime has connected or disconnected.
type connectionWatch struct {
	node *Node

	mu       sync.Locker // routeTable.mu
	watchers map[*func(address.Address, bool)]struct{}
}

func newConnectionWatch(n *Node) *connectionWatch {
	return &connectionWatch{node: n, mu: n.routes.locker(), watchers: map[*func(address.Address, bool)]struct{}{}}
}

func (w *connectionWatch) watch(changed func(address.Address, bool)) (stop func()) {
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
func (w *connectionWatch) opened(r *route) {
	w.node.rechecks.opened(r)
	for changed := range w.watchers {
		(*changed)(r.url, true)
	}
}

// ended reports that a runtime has disconnected, also to all clients with a handle for it. mu is held.
func (w *connectionWatch) ended(r *route) {
	r.notify(frame.NoticeNoRuntime)
	w.node.rechecks.ended(r)
	for changed := range w.watchers {
		(*changed)(r.url, false)
	}
}
