package mesh

import (
	"encoding/binary"
	"slices"
)

const (
	reportHead = 8 + 8 + 2
	// reportLifetime is for how many timeouts the report of an unreachable node is kept.
	reportLifetime = 4
)

// A report is a node's link-state advertisement: its standing and its peers.
type report struct {
	id, version uint64
	standing    standing
	owner       bool     // the node owns the queues
	peers       []uint64 // sorted

	age int // ticks since it arrived
}

func (r report) lists(id uint64) bool {
	_, found := slices.BinarySearch(r.peers, id)
	return found
}

func (r report) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, r.id)
	b = binary.BigEndian.AppendUint64(b, r.version)
	b = append(b, byte(r.standing), 0)
	if r.owner {
		b[reportHead-1] = 1
	}
	for _, id := range r.peers {
		b = binary.BigEndian.AppendUint64(b, id)
	}
	return b
}

func readReport(record []byte) (r report, ok bool) {
	if len(record) < reportHead || (len(record)-reportHead)%8 != 0 {
		return r, false
	}
	r.id = binary.BigEndian.Uint64(record)
	r.version = binary.BigEndian.Uint64(record[8:])
	r.standing = standing(record[16])
	r.owner = record[17]&1 != 0
	for id := range slices.Chunk(record[reportHead:], 8) {
		r.peers = append(r.peers, binary.BigEndian.Uint64(id))
	}
	return r, true
}

// links learns which nodes are connected to each other, by link-state flooding. Mesh.mu guards it.
type links struct {
	mesh    *Mesh
	own     report
	reports map[uint64]report // of the others
}

// announce sends this node's report if it has changed, and otherwise once in a timeout.
func (l *links) announce(s standing, owner bool) {
	next := report{id: l.mesh.id, version: l.own.version + 1, standing: s, owner: owner}
	for _, p := range l.mesh.Peers() {
		next.peers = append(next.peers, p.id)
	}
	slices.Sort(next.peers)
	same := s == l.own.standing && owner == l.own.owner && slices.Equal(next.peers, l.own.peers)
	if same && l.own.age < l.mesh.limit() {
		return
	}
	l.own = next
	l.mesh.Broadcast(linkReport, next.encode())
}

// greet sends all known reports to a new peer.
func (l *links) greet(p *Peer) {
	l.announce(l.own.standing, l.own.owner)
	p.out.add(linkReport, true, l.own.encode())
	for _, r := range l.reports {
		p.out.add(linkReport, true, r.encode())
	}
}

// receive stores a report that is newer than the known one, and forwards it to the peers that its author does not
// reach.
func (l *links) receive(from *Peer, record []byte) {
	r, ok := readReport(record)
	if !ok || r.id == l.mesh.id || r.version <= l.reports[r.id].version {
		return
	}
	l.reports[r.id] = r
	for _, p := range l.mesh.Peers() {
		if p.id == r.id {
			p.aside.Store(r.standing > serving)
		}
		if p != from && p.id != r.id && !r.lists(p.id) {
			p.out.add(linkReport, true, record)
		}
	}
}

// graph returns the reports of this node and of all nodes that it reaches, directly or through others.
func (l *links) graph() graph {
	g := graph{l.own.id: l.own}
	for next := slices.Clone(l.own.peers); len(next) > 0; next = next[1:] {
		id := next[0]
		if _, seen := g[id]; seen {
			continue
		}
		r := l.reports[id]
		r.id = id
		g[id] = r
		next = append(next, r.peers...)
	}
	return g
}

// expire ages the reports, and forgets the nodes that have long been outside the graph.
func (l *links) expire(g graph) {
	l.own.age++
	for id, r := range l.reports {
		r.age++
		l.reports[id] = r
		if _, reached := g[id]; !reached && r.age > reportLifetime*l.mesh.limit() {
			delete(l.reports, id)
		}
	}
}

// awaited reports whether a new peer may have reports in flight.
func (l *links) awaited() bool {
	return slices.ContainsFunc(l.mesh.Peers(), func(p *Peer) bool {
		return !p.Synced() && l.reports[p.id].version == 0
	})
}
