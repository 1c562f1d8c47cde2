package node

import (
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/runtime/address"
)

// Excuses returns the clients whose grace periods do not run, at this node or another. It is for the node's services.
func (n *Node) Excuses() *lag.Excuses { return n.excuses }

// newExcuses returns a table that the nodes of a cluster share. The node's mesh has not started yet.
func newExcuses(n *Node) *lag.Excuses {
	find := func(name string) (owner address.Address, hasSession bool) {
		owner = n.wakeups.owner(name)
		return owner, n.routes.hasSession(owner)
	}
	if n.mesh == nil {
		return lag.NewExcuses(find, func(lag.Client, bool) {})
	}
	var table *mesh.Table
	excuses := lag.NewExcuses(find, func(c lag.Client, excused bool) {
		value := ""
		if excused {
			value = "1"
		}
		table.Set(string(c), value)
	})
	table = n.mesh.Table(mesh.Excuses, func(_ *mesh.Peer, key string) {
		excuses.SetElsewhere(lag.Client(key), len(table.Rows(key)) > 0)
	})
	return excuses
}
