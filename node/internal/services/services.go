// Package services defines what a node does for its queue, room and log services.
package services

import (
	"time"

	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

// A Node knows the clients of all nodes of a domain. *node.Node implements it, and documents the calls in full.
type Node interface {
	// Prekey returns a client's signed prekey, if it has one, and whether the client is connected.
	Prekey(client address.Address) (prekey string, connected bool)
	// Progress describes a client's latest socket.
	Progress(client address.Address) pacing.Progress
	// WatchConnections reports the sockets that open and end. changed must not block or call the node.
	WatchConnections(changed func(client address.Address, connected bool)) (stop func())
	// Recheck tells a client that a service has dropped some of its state.
	Recheck(client address.Address)
	// GraceExtension is the lag.Source of the node.
	GraceExtension(since time.Time) time.Duration
	// Excuses has the clients that a node is still connecting.
	Excuses() *lag.Excuses
}

// A Runtime is a Node with the runtime that sends for the queue service, which may not import package host.
type Runtime interface {
	Node
	// Deliver sends in the order of the calls, and does not wait.
	Deliver(d Delivery)
	// Absent reports whether a client is known to be disconnected.
	Absent(client address.Address) bool
}

// A Delivery is a message to an address of a client.
type Delivery struct {
	To    address.Address
	Lane  string
	Value []byte
	Lazy  bool        // the client may delay its acknowledgement
	Done  func(error) // must not block, and may run before Deliver returns
}
