package node

import (
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/runtime/address"
)

// AskForToken asks a runtime, at any node of the cluster, to replace its login token. It does not block.
func (n *Node) AskForToken(runtime address.Address) {
	if _, _, remote := n.routes.locate(runtime); remote.connected() {
		n.mesh.Broadcast(mesh.RenewToken, []byte(runtime.String()))
	} else {
		n.askLocalRuntime(runtime)
	}
}

// receiveTokenRequest handles an AskForToken at another node.
func (n *Node) receiveTokenRequest(_ *mesh.Peer, url []byte) {
	if runtime, err := address.Parse(string(url)); err == nil {
		n.askLocalRuntime(runtime)
	}
}

func (n *Node) askLocalRuntime(runtime address.Address) {
	if r, _, _ := n.routes.locate(runtime); r != nil {
		if c := r.client.Load(); c != nil {
			c.update([]byte(`{"renew":true`))
		}
	}
}
