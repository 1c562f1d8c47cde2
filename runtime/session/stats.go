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

// counters holds a session's running totals for Stats.
type counters struct {
	top          uint64 // the highest chunk number sent in the current stream
	acknowledged uint64
	resent       uint64
	repeated     uint64
}

// sent counts the transmission of chunk n.
func (c *counters) sent(n uint64) {
	if n > c.top {
		c.top = n
	} else {
		c.resent++
	}
}

// Stats returns the statistics of all sessions, with the peers in the order of their creation.
func (t *Table) Stats() (list []Stats) {
	for _, p := range t.inOrder() {
		for _, s := range p.sessions {
			list = append(list, s.stats(t))
		}
	}
	return list
}

func (s *Session) stats(t *Table) Stats {
	x := Stats{
		Session: s.id, Peer: s.peer.url, Lane: s.key.Lane,
		Acknowledged: s.counters.acknowledged, Resent: s.counters.resent, Repeated: s.counters.repeated,
		Queued: s.queueBytes, Unacknowledged: s.undoneCost - chunkCost*int(s.next-1-s.base),
	}
	if s.part != nil {
		x.Queued += s.part.Size - s.part.sent
	}
	if pt := s.preferred(t); pt != nil {
		x.RTT = pt.srtt
		x.Stub = pt.stub
		x.Direct = pt.relay == nil
		if pt.relay != nil {
			x.Stub = pt.relay.stub
		}
	}
	return x
}
