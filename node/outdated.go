package node

import (
	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/protocol"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/refusal"
	"github.com/hyroute/hyroute/runtime/address"
)

var errOldClient = &refusal.Error{Code: 400, Name: "old-client", Desc: protocol.OldClient}

// RefuseOutdated ends the session of a runtime, at any node of the cluster, that a service has found to be too old.
// The client learns the cause when it tries to resume. RefuseOutdated does not block. protocol(1)
func (n *Node) RefuseOutdated(runtime address.Address) {
	if _, _, remote := n.routes.locate(runtime); remote.connected() {
		remote.peer.Send(mesh.Outdated, []byte(runtime.String())) // if this is refused, the next hello repeats it
	} else {
		n.refuseHere(runtime)
	}
}

func (n *Node) receiveOutdated(_ *mesh.Peer, url []byte) {
	if runtime, err := address.Parse(string(url)); err == nil {
		n.refuseHere(runtime)
	}
}

func (n *Node) refuseHere(runtime address.Address) {
	r, _, _ := n.routes.locate(runtime)
	if r == nil {
		return
	}
	if c := r.client.Load(); c != nil {
		if s := c.session.Load(); s != nil {
			s.outdated.Store(true)
			c.socket.closeWith(websocket.StatusPolicyViolation, protocol.OldClient)
		}
	}
}
