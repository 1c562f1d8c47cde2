package node

import (
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/runtime/address"
)

// Feeds returns the hub through which the node writes the feeds of rooms, topics and logs to its clients' sockets.
func (n *Node) Feeds() *fanout.Hub { return n.feeds }

// feedDirectory implements fanout.Directory.
type feedDirectory struct{ node *Node }

func (d feedDirectory) Locate(runtime address.Address) fanout.Target {
	r, _, remote := d.node.routes.locate(runtime)
	if r == nil || r.changesUser() {
		return fanout.Target{}
	}
	if c := r.client.Load(); c != nil {
		return fanout.Target{Socket: feedSocket{c}}
	}
	if remote.connected() {
		return fanout.Target{Peer: remote.peer, Stamp: remote.Stamp}
	}
	return fanout.Target{}
}

func (d feedDirectory) Gauge(runtime address.Address) (gauge *pacing.Gauge, connected bool) {
	r, _, _ := d.node.routes.locate(runtime)
	if r == nil {
		return nil, false
	}
	return r.gauge.Load(), r.connected()
}

func (d feedDirectory) Stamped(stamp uint64) fanout.Socket {
	if c := d.node.directory.stamped(stamp); c != nil {
		return feedSocket{c}
	}
	return nil
}

// feedSocket implements fanout.Socket.
type feedSocket struct{ client *client }

func (s feedSocket) Write(feed uint64, envelope []byte) bool {
	return s.client.socket.sendFeed(feed, envelope) == taken
}
