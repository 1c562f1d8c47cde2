package mesh

import (
	"errors"
	"slices"
	"strconv"

	"github.com/hyroute/hyroute/internal/protocol"
)

// protocolRow is the key under which each node has its protocol number in the table of protocols.
const protocolRow = "version"

// ErrOldMember means that a running node of the cluster has a protocol that this one does not serve.
var ErrOldMember = errors.New(protocol.OldMember)

// protocols keeps the nodes that are too old out of the mesh. They find no peers, and so stay out of service. Mesh.mu
// guards it.
type protocols struct {
	mesh    *Mesh
	table   *Table
	refused map[uint64]int // by node, the ticks since its last packet
}

func newProtocols(m *Mesh) protocols {
	table := m.Table(nodeProtocols, nil)
	table.Set(protocolRow, strconv.Itoa(protocol.Number))
	return protocols{m, table, map[uint64]int{}}
}

// tablesSent admits a peer for good, or removes it if its protocol is too old.
func (x *protocols) tablesSent(from *Peer, _ []byte) {
	serves := slices.ContainsFunc(x.table.Rows(protocolRow), func(r Row) bool {
		number, _ := strconv.Atoi(r.Value)
		return r.Peer == from && number >= protocol.Oldest
	})
	if serves {
		from.synced.Store(true)
		return
	}
	x.refused[from.id] = 0
	x.mesh.remove(from, "it is too old")
	x.mesh.config.Logger.Error(protocol.OldMember, "node", subjectOf(from.id))
}

// refuses reports whether a packet of this node must be ignored.
func (x *protocols) refuses(id uint64) bool {
	_, refused := x.refused[id]
	if refused {
		x.refused[id] = 0
	}
	return refused
}

// tick forgets the refused nodes that have stopped.
func (x *protocols) tick() {
	for id, silent := range x.refused {
		if silent > x.mesh.limit() {
			delete(x.refused, id)
		} else {
			x.refused[id]++
		}
	}
}
