package session

// The limits of a server, which is a runtime inside a node. It has sessions with all of the node's clients, so it
// limits each peer, and those that are gone, but not the table. Times are in ms.
const (
	serverPeerSessions = 64      // well above the lanes that the client libraries use
	serverPatience     = 60_000  // how long messages with a sliding deadline wait for a peer that is gone
	serverRetention    = 600_000 // how long the sessions with that peer are kept afterwards
	// serverReview is the interval at which the limits on departed peers are applied. It is also the least time for
	// which such a peer is kept, so that no NOTICE for its handle is under way when another peer gets that handle.
	serverReview = 1000
)

// Costs says how a server counts its memory.
type Costs struct {
	Session  int // bytes for each session
	Departed int // further bytes for each peer that is gone
	// Prepaid names the lanes that LiveSessions leaves out, because the node charges them in advance. It may be nil.
	Prepaid func(lane string) bool
}

// serverState is the part of a Table that only a server uses. Snapshots omit it.
type serverState struct {
	enabled bool
	costs   Costs

	liveSessions int // with peers that are not gone, except prepaid ones
	goneSessions int
	gonePeers    int
	departures   fifo[departure]
	excess       int // see Table.Shed
}

// A departure says since when a peer may be forgotten. It is stale unless at is still the peer's departedAt.
type departure struct {
	peer *peer
	at   uint64
}

// Serve makes a new table that of a server. Numbers.Sessions then does not apply.
// home is the stub of the node that the runtime is part of, which accepts handles up to frame.MaxServerHandle.
func (t *Table) Serve(home uint64) {
	t.server.enabled = true
	t.numbers.PeerSessions = serverPeerSessions
	t.relay(home).inProcess = true
}

// SetCosts must be called before a server's first step, if at all.
func (t *Table) SetCosts(c Costs) { t.server.costs = c }

// LiveSessions returns the number of a server's sessions with peers that are not gone.
func (t *Table) LiveSessions() int { return t.server.liveSessions }

// DepartedBytes estimates the memory that a server holds for peers that are gone.
func (t *Table) DepartedBytes() int {
	return t.server.goneSessions*t.server.costs.Session + t.server.gonePeers*t.server.costs.Departed
}

// Shed asks the next Flush to lower DepartedBytes by this much. The peers that left first are forgotten.
func (t *Table) Shed(bytes int) { t.server.excess = bytes }

// count removes a peer from the totals (sign -1) before it changes, and adds it again (sign 1) afterwards.
func (x *serverState) count(p *peer, sign int) {
	if !x.enabled || len(p.sessions) == 0 {
		return
	}
	if p.gone {
		x.gonePeers += sign
		x.goneSessions += sign * len(p.sessions)
		return
	}
	for _, s := range p.sessions {
		if x.costs.Prepaid == nil || !x.costs.Prepaid(s.key.Lane) {
			x.liveSessions += sign
		}
	}
}

// wake returns the time of the next review, or 0 if none is needed.
func (x *serverState) wake(now uint64) uint64 {
	if x.departures.len() == 0 {
		return 0
	}
	return now - now%serverReview + serverReview
}

// noteDeparture starts the retention of a peer that is gone, once nothing waits for that peer.
func (p *peer) noteDeparture(t *Table) {
	if !p.gone || p.awaited() {
		p.departedAt = 0
	} else if p.departedAt == 0 {
		p.departedAt = max(t.now, 1)
		t.server.departures.add(departure{p, p.departedAt})
	}
}

// forgetDeparted drops the departed peers whose retention is over, or for which there is no room.
func (t *Table) forgetDeparted() {
	x := &t.server
	mostBytes := t.DepartedBytes() - x.excess
	x.excess = 0
	for x.departures.len() > 0 {
		keep := uint64(serverRetention)
		if t.DepartedBytes() > mostBytes || x.goneSessions > t.numbers.Dormant {
			keep = serverReview
		}
		oldest := x.departures.list()[0]
		if oldest.at == oldest.peer.departedAt {
			if t.now < oldest.at+keep {
				return
			}
			t.forget(oldest.peer.sessions)
		}
		x.departures.drop(1)
	}
}

// limitWaiting ends the sliding deadlines of a server's messages to a peer that stays away. Most clients that leave
// never return, and each would otherwise be probed until its last deadline.
func (p *peer) limitWaiting(t *Table) {
	if !p.gone || !p.awaited() {
		p.giveUpAt = 0
		return
	}
	if p.giveUpAt == 0 {
		p.giveUpAt = t.now + serverPatience
	}
	if t.now < p.giveUpAt {
		return
	}
	p.giveUpAt = 0
	for _, s := range p.sessions {
		for _, m := range s.out.outstanding.list() {
			m.stopSliding(t)
		}
		if s.out.part != nil {
			s.out.part.stopSliding(t)
		}
		for _, m := range s.out.queue.list() {
			m.stopSliding(t)
		}
	}
}

// stopSliding makes a sliding deadline due now.
func (m *message) stopSliding(t *Table) {
	if m.Sliding != 0 && !m.settled {
		m.Sliding = 0
		m.at = t.now
		t.deadlines.Add(m.at, m.id, m)
	}
}
