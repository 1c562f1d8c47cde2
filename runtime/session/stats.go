package session

import "github.com/hyroute/hyroute/runtime/address"

// Stats holds the counters and the backlog of one session.
type Stats struct {
	Session        uint64
	Peer           address.Address
	Lane           string
	Stub           uint64 // stub of the preferred path
	Direct         bool   // the preferred path is a data channel
	RTT            uint64 // round trip of the preferred path, in ms; 0: not measured
	Acknowledged   uint64 // messages that the peer has acknowledged
	Resent         uint64 // chunks that were sent again
	Repeated       uint64 // duplicate chunks that were received and dropped
	Queued         int    // message bytes that are not in numbered chunks yet
	Unacknowledged int    // payload bytes in numbered chunks that the peer has not acknowledged
}

// Stats returns the statistics of all sessions, with the peers in the order of their creation.
func (t *Table) Stats() (list []Stats) {
	for _, p := range t.peers.sorted() {
		for _, s := range p.sessions {
			list = append(list, s.stats(&t.env))
		}
	}
	return list
}

func (s *Session) stats(v *env) Stats {
	x := Stats{
		Session: s.id, Peer: s.peer.url, Lane: s.key.Lane,
		Acknowledged: s.out.acknowledged, Resent: s.tx.resent, Repeated: s.in.repeated,
		Queued: s.out.unnumbered(), Unacknowledged: s.out.undoneCost - chunkCost*int(s.out.next-1-s.out.base),
	}
	if pt := s.tx.preferred(v); pt != nil {
		x.RTT = pt.srtt
		x.Stub = pt.stub()
		x.Direct = pt.channel != nil
	}
	return x
}
