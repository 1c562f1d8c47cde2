package session

import (
	"github.com/hyroute/hyroute/runtime/internal/ledger"
	"github.com/hyroute/hyroute/runtime/internal/order"
)

// sessionIndex finds a table's sessions by ID. It adds and drops them, and keeps their peers' lists in step.
type sessionIndex struct {
	*env
	peers *peerIndex

	byID       ledger.Ledger[*Session]
	overLimit  int    // sessions that only refuse messages
	discounted uint64 // total time that discountGap has added to each session's last use
}

// add creates a session with the peer.
func (x *sessionIndex) add(p *peer, key Key) *Session {
	x.peers.put(p) // a forgotten session may have been this peer's last
	s := newSession(x.env, p, key)
	x.server.count(p, -1)
	p.sessions = append(p.sessions, s)
	x.server.count(p, 1)
	x.byID.Put(s.id, s)
	return s
}

// setOverLimit sets whether a session only refuses messages.
func (x *sessionIndex) setOverLimit(s *Session, over bool) {
	if s.in.overLimit {
		x.overLimit--
	}
	s.in.setOverLimit(over)
	if over {
		x.overLimit++
	}
}

// forget drops sessions that are not awaited. It also drops their peers, unless those have another session or a data
// channel.
func (x *sessionIndex) forget(list []*Session) {
	for _, s := range list {
		x.windows[sending].remove(s)
		x.windows[receiving].remove(s)
		s.out.dropExpired(x.env)
		s.in.dropOpen(x.env)
		s.in.dropBuffer(x.env)
		x.setOverLimit(s, false)
		x.byID.Remove(s.id)
		s.tx.startOver()
	}
	updated := map[uint64]bool{}
	for _, s := range list {
		if p := s.peer; !updated[p.id] {
			updated[p.id] = true
			x.removeForgotten(p)
		}
	}
}

// removeForgotten removes the peer's sessions that the table no longer has.
func (x *sessionIndex) removeForgotten(p *peer) {
	var kept []*Session
	for _, s := range p.sessions {
		if x.byID.Get(s.id) != nil {
			kept = append(kept, s)
		} else {
			p.sessionChanges.Remove(len(kept), len(kept)+1)
		}
	}
	x.server.count(p, -1)
	p.sessions = kept
	x.mark(p)
	x.server.count(p, 1)
	p.lanes = nil
	x.peers.forgetIfUnused(p)
}

// finishedWeight is how much faster a finished session ages. A peer that is just reconnecting still keeps its session.
const finishedWeight = 256

// weightedAge returns how long the session counts as unused.
func (x *sessionIndex) weightedAge(s *Session) uint64 {
	age := x.now - min(s.lastUse, x.now)
	if s.finished() {
		return age * finishedWeight
	}
	return age
}

// forgetOldest drops the count sessions of a list that count as unused for longest.
func (x *sessionIndex) forgetOldest(list []*Session, count int) {
	order.Sort(len(list), func(i, j int) bool {
		a, b := x.weightedAge(list[i]), x.weightedAge(list[j])
		return a > b || a == b && list[i].id < list[j].id
	}, func(i, j int) { list[i], list[j] = list[j], list[i] })
	x.forget(list[:count])
}

// longestGap is the most, in ms, that the time between two steps adds to the age of a session. A longer gap may be a
// step of the wall clock, which hosts cannot tell from sleep. The peer then takes the session for fresh and sends
// without a restart probe, so dropping the session would lose those messages.
const longestGap = shrinkAfter / 2

// discountGap applies longestGap before the clock advances to now.
func (x *sessionIndex) discountGap(now uint64) {
	if now <= x.now+longestGap {
		return
	}
	excess := now - x.now - longestGap
	x.discounted += excess
	for _, s := range x.byID.Values() {
		s.lastUse += excess
	}
}
