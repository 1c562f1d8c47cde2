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

// serverState says whether a table is that of a server, and counts its sessions if so. Snapshots omit it.
type serverState struct {
	enabled bool
	costs   Costs

	liveSessions int // with peers that are not gone, except prepaid ones
	goneSessions int
	gonePeers    int
}

// departureQueue holds a server's departed peers until it forgets them. Snapshots omit it.
type departureQueue struct {
	*env
	sessions *sessionIndex

	queue  fifo[departure]
	excess int // see Table.Shed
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
	t.relays.findOrAdd(home).inProcess = true
}

// SetCosts must be called before a server's first step, if at all.
func (t *Table) SetCosts(c Costs) { t.server.costs = c }

// LiveSessions returns the number of a server's sessions with peers that are not gone.
func (t *Table) LiveSessions() int { return t.server.liveSessions }

// DepartedBytes estimates the memory that a server holds for peers that are gone.
func (t *Table) DepartedBytes() int { return t.server.departedBytes() }

// Shed asks the next Flush to lower DepartedBytes by this much. The peers that left first are forgotten.
func (t *Table) Shed(bytes int) { t.departures.shed(bytes) }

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

func (x *serverState) departedBytes() int {
	return x.goneSessions*x.costs.Session + x.gonePeers*x.costs.Departed
}

func (q *departureQueue) shed(bytes int) { q.excess = bytes }

// wake returns the time of the next review, or 0 if none is needed.
func (q *departureQueue) wake() uint64 {
	if q.queue.len() == 0 {
		return 0
	}
	return q.now - q.now%serverReview + serverReview
}

// note starts the retention of a peer that is gone, once nothing waits for that peer.
func (q *departureQueue) note(p *peer) {
	if !p.gone || p.awaited() {
		p.departedAt = 0
	} else if p.departedAt == 0 {
		p.departedAt = max(q.now, 1)
		q.queue.add(departure{p, p.departedAt})
	}
}

// forgetDeparted drops the departed peers whose retention is over, or for which there is no room.
func (q *departureQueue) forgetDeparted() {
	mostBytes := q.server.departedBytes() - q.excess
	q.excess = 0
	for q.queue.len() > 0 {
		keep := uint64(serverRetention)
		if q.server.departedBytes() > mostBytes || q.server.goneSessions > q.numbers.Dormant {
			keep = serverReview
		}
		oldest := q.queue.list()[0]
		if oldest.at == oldest.peer.departedAt {
			if q.now < oldest.at+keep {
				return
			}
			q.sessions.forget(oldest.peer.sessions)
		}
		q.queue.drop(1)
	}
}

// limitWaiting ends the sliding deadlines of a server's messages to a peer that stays away. Most clients that leave
// never return, and each would otherwise be probed until its last deadline.
func (p *peer) limitWaiting(v *env) {
	if !p.gone || !p.awaited() {
		p.giveUpAt = 0
		return
	}
	if p.giveUpAt == 0 {
		p.giveUpAt = v.now + serverPatience
	}
	if v.now < p.giveUpAt {
		return
	}
	p.giveUpAt = 0
	for _, s := range p.sessions {
		for _, m := range s.out.outstanding.list() {
			m.stopSliding(v)
		}
		if s.out.part != nil {
			s.out.part.stopSliding(v)
		}
		for _, m := range s.out.queue.list() {
			m.stopSliding(v)
		}
	}
}

// stopSliding makes a sliding deadline due now.
func (m *message) stopSliding(v *env) {
	if m.Sliding != 0 && !m.settled {
		m.Sliding = 0
		m.at = v.now
		m.mark()
		v.deadlines.add(m)
	}
}
