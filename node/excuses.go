package node

import (
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/lag"
)

// Excuses returns the clients whose grace periods do not run, at this node or another. It is for the node's services.
func (n *Node) Excuses() *lag.Excuses { return n.excuses }

// Excuse keeps the grace periods of a name's runtime, and of its user unless that is empty, from running until end is
// called. It is for a Waker that is reconnecting the runtime.
func (n *Node) Excuse(name, user string) (end func()) {
	clients := []lag.Client{lag.Unknown}
	if owner := n.wakeups.owner(name); !owner.IsZero() {
		clients = append(clients, lag.Runtime(owner))
	} else {
		clients = append(clients, lag.Unregistered)
	}
	if user != "" {
		clients = append(clients, lag.User(user))
	}
	return n.excuses.Begin(clients...)
}

// newExcuses returns a table that the nodes of a mesh share. The mesh has not started yet, and is nil on a single node.
func newExcuses(m *mesh.Mesh) *lag.Excuses {
	if m == nil {
		return lag.NewExcuses(func(lag.Client, bool) {})
	}
	var table *mesh.Table
	excuses := lag.NewExcuses(func(c lag.Client, excused bool) {
		value := ""
		if excused {
			value = "1"
		}
		table.Set(string(c), value)
	})
	table = m.Table(mesh.Excuses, func(_ *mesh.Peer, key string) {
		excuses.SetElsewhere(lag.Client(key), len(table.Rows(key)) > 0)
	})
	return excuses
}
