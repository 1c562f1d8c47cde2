package session

import "github.com/hyroute/hyroute/runtime/agenda"

// The limits of a server, which is a runtime inside a node. It has sessions with all of the node's clients, so it
// limits each peer, and those that are gone, but not the table.
const (
	serverPeerSessions = 64     // well above the lanes that the client libraries use
	serverPatience     = 60_000 // ms for which messages with a sliding deadline wait for a peer that is gone
)

// serverState is the part of a Table that only a server uses. Snapshots omit it.
type serverState struct {
	enabled      bool
	goneSessions int // sessions with peers that are gone
	sweepAbove   int // the value of goneSessions beyond which the oldest of them are dropped
	pruneAbove   int // the length of Table.deadlines beyond which its stale items are removed
}

// Serve makes a new table that of a server. Numbers.Sessions then limits only the sessions with peers that are gone.
// home is the stub of the node that the runtime is part of, which accepts handles up to frame.MaxServerHandle.
func (t *Table) Serve(home uint64) {
	t.server = serverState{enabled: true, sweepAbove: t.numbers.Sessions}
	t.numbers.Dormant = t.numbers.Sessions * 3 / 4 // one sweep makes room for many departures
	t.relay(home).inProcess = true
}

// LiveSessions returns the number of a server's sessions with peers that are not gone.
func (t *Table) LiveSessions() int { return t.sessions.Len() - t.server.goneSessions }

// countGone adds to the number of sessions with peers that are gone.
func (t *Table) countGone(change int) {
	if t.server.enabled {
		t.server.goneSessions += change
		t.sweepDue = t.sweepDue || change > 0 && t.server.goneSessions > t.server.sweepAbove
	}
}

// limitWaiting ends the sliding deadlines of a server's messages to a peer that stays away. Most clients that leave
// never return, and each would otherwise be probed until its last deadline.
func (p *peer) limitWaiting(t *Table) {
	if !t.server.enabled || !p.gone || p.settled() {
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
		for _, m := range s.outstanding.list() {
			m.stopSliding(t)
		}
		if s.part != nil {
			s.part.stopSliding(t)
		}
		for _, m := range s.queue.list() {
			m.stopSliding(t)
		}
	}
}

func (p *peer) settled() bool {
	for _, s := range p.sessions {
		if !s.settled() {
			return false
		}
	}
	return true
}

// stopSliding makes a sliding deadline due now.
func (m *message) stopSliding(t *Table) {
	if m.Sliding != 0 && !m.settled {
		m.Sliding = 0
		m.at = t.now
		t.deadlines.Add(m.at, m.id, m)
	}
}

// pruneDeadlines removes a server's deadlines of settled messages. They are otherwise removed in order, so one client
// with a stuck listener would keep those of all later messages.
func (t *Table) pruneDeadlines() {
	const leastPruned = 1 << 16
	if !t.server.enabled || t.deadlines.Len() <= max(t.server.pruneAbove, leastPruned) {
		return
	}
	var kept agenda.Agenda[*message]
	for t.deadlines.Len() > 0 {
		at, id, m, _ := t.deadlines.First()
		t.deadlines.Remove()
		if m.id == id && !m.settled {
			kept.Add(at, id, m)
		}
	}
	t.deadlines = kept
	t.server.pruneAbove = 2 * kept.Len()
}
