package node

import (
	"strconv"
	"sync"

	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

// Recheck tells a runtime, at any node of the cluster, that a service has dropped some of its state. It does not block.
// The notice arrives unless the socket ends, after which the runtime checks its state anyway.
func (n *Node) Recheck(runtime address.Address) {
	_, _, remote := n.routes.locate(runtime)
	if remote.connected() {
		n.mesh.Broadcast(mesh.Recheck, []byte(runtime.String())) // unlike Peer.Send, this is never refused
	} else {
		n.rechecks.tell(runtime)
	}
}

// A recheckNotifier tells clients when the services may have lost their state, so that they need not poll
// (docs/internals/protocol.md#lost-state).
type recheckNotifier struct {
	node *Node

	mu       sync.Locker     // routeTable.mu
	services map[*route]bool // the nodes' own runtimes that are connected, and whether each calls Recheck
	due      bool            // tellAll is about to run
}

func newRecheckNotifier(n *Node) *recheckNotifier {
	return &recheckNotifier{node: n, mu: n.routes.locker(), services: map[*route]bool{}}
}

// opened notifies all clients if the runtime that has connected is a service's. mu is held.
func (rn *recheckNotifier) opened(r *route) {
	if r.isInternal() {
		remote := r.remote.Load()
		rn.services[r] = remote == nil || remote.Notifies
		rn.schedule()
	}
}

// ended notifies all clients if the runtime that has disconnected is a service's. mu is held.
func (rn *recheckNotifier) ended(r *route) {
	if _, isService := rn.services[r]; isService {
		delete(rn.services, r)
		rn.schedule()
	}
}

// schedule lets changes that come together share one notice. mu is held.
func (rn *recheckNotifier) schedule() {
	if rn.due {
		return
	}
	rn.due = rn.node.tasks.enter()
	if rn.due {
		go rn.tellAll()
	}
}

func (rn *recheckNotifier) tellAll() {
	defer rn.node.tasks.leave()
	rn.mu.Lock()
	rn.due = false
	rn.mu.Unlock()
	for _, socket := range rn.node.sockets.list() {
		if c, ok := socket.(*client); ok {
			rn.send(c)
		}
	}
}

// receive handles a Recheck at another node.
func (rn *recheckNotifier) receive(_ *mesh.Peer, url []byte) {
	if runtime, err := address.Parse(string(url)); err == nil {
		rn.tell(runtime)
	}
}

// tell notifies a runtime if it is connected to this node.
func (rn *recheckNotifier) tell(runtime address.Address) {
	r, _, _ := rn.node.routes.locate(runtime)
	if r == nil {
		return
	}
	if c := r.client.Load(); c != nil {
		rn.send(c)
	}
}

// send queues a notice. It holds mu, so that the last value of "notifies" that a client gets is the current one.
func (rn *recheckNotifier) send(c *client) {
	rn.mu.Lock()
	defer rn.mu.Unlock()
	if c.wantsRecheck.Load() && c.session.Load() != nil {
		c.update(rn.appendNotifies([]byte("{")))
	}
}

// addToAnswer adds "notifies" to the body of the answer to an open, if the client has asked for notices. mu is held.
func (rn *recheckNotifier) addToAnswer(c *client, body []byte) []byte {
	if !c.wantsRecheck.Load() {
		return body
	}
	body = append(body[:len(body)-1], ',')
	return append(rn.appendNotifies(body), '}')
}

// appendNotifies appends the JSON member that says whether a client may stop polling. mu is held.
func (rn *recheckNotifier) appendNotifies(b []byte) []byte {
	all := true
	for _, notifies := range rn.services {
		all = all && notifies // compat(0.6.0): a released service expects polls
	}
	return strconv.AppendBool(append(b, `"notifies":`...), all)
}
