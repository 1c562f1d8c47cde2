package session

import "github.com/hyroute/hyroute/runtime/order"

// Admission decides whether a new session fits (session.md 4.8). A full table does not take a connected peer's session
// away, because that peer's next message would fail as after a restart. It gives the newcomer a session that is over
// the limit, and that only refuses its messages.

const (
	// evictedShare divides a set of sessions. Up to one such part is dropped at a time, so that a search is rare.
	evictedShare = 16
	// overLimitShare divides Numbers.Sessions, and gives the number of further sessions that only refuse messages.
	overLimitShare = 20
	// searchRate limits the time that a full table spends on searches, in sessions for each ms.
	searchRate = 200
	// manyLanes is the number of sessions with one peer above which that peer probably takes ever new lanes.
	manyLanes = 64
)

// admission is the state of a Table's limits on sessions.
type admission struct {
	overLimit  int    // sessions that only refuse messages
	added      int    // sessions that were created since the last sweep
	nextSearch uint64 // see searchRate
}

// session returns the session with that key, creating it if necessary. It returns nil if there is no room.
func (p *peer) session(t *Table, key Key) *Session {
	if s := p.withKey(key); s != nil && !s.in.overLimit {
		return s
	}
	hasRoom := t.makeRoom(p)
	if !hasRoom {
		t.forgetIfUnused(p)
		return nil
	}
	return p.admit(t, key)
}

// sessionForPost is like session, but a full table still has room for a peer that it has admitted. The answer to that
// peer's request may need a session of its own.
func (p *peer) sessionForPost(t *Table, key Key) *Session {
	s := p.session(t, key)
	if s != nil || len(p.sessions) >= t.numbers.PeerSessions {
		return s
	}
	for _, other := range p.sessions {
		if !other.in.overLimit {
			return p.admit(t, key)
		}
	}
	return nil
}

// admit creates the session with that key, or ends its refusals.
func (p *peer) admit(t *Table, key Key) *Session {
	s := p.withKey(key)
	if s == nil {
		return p.addSession(t, key)
	}
	s.in.setOverLimit(t, false)
	return s
}

// sessionForFrame is like session, but returns one that is over the limit if there is no room. It returns nil if there
// is no room even for that.
func (p *peer) sessionForFrame(t *Table, key Key) *Session {
	if s := p.session(t, key); s != nil {
		return s
	}
	if s := p.withKey(key); s != nil {
		return s
	}
	hasRoom := t.makeRoomToRefuse()
	if !hasRoom {
		return nil
	}
	s := p.addSession(t, key)
	s.in.setOverLimit(t, true)
	return s
}

func (p *peer) addSession(t *Table, key Key) *Session {
	t.peers[p.url] = p // a forgotten session may have been this peer's last
	s := newSession(t, p, key)
	t.server.count(p, -1)
	p.sessions = append(p.sessions, s)
	t.server.count(p, 1)
	t.sessions.Put(s.id, s)
	t.admission.added++
	if t.tooManyDormant(t.sessions.Len()) && t.admission.added >= t.sessions.Len()/evictedShare {
		t.sweepDue = true
	}
	return s
}

func (in *receiveHalf) setOverLimit(t *Table, over bool) {
	if in.overLimit {
		t.admission.overLimit--
	}
	in.overLimit = over
	if over {
		t.admission.overLimit++
	}
}

// makeRoom drops sessions if a new one with p would exceed a limit. It reports whether there is room.
func (t *Table) makeRoom(p *peer) bool {
	if len(p.sessions) >= t.numbers.PeerSessions {
		evicted := t.evict(p.sessions, (*Session).unused)
		if !evicted {
			return false
		}
	}
	if t.full() && t.now >= t.admission.nextSearch {
		t.admission.nextSearch = t.now + uint64(t.sessions.Len()/searchRate)
		candidates := evictable(t.sessions.Values(), t.expendable)
		t.forgetOldest(candidates, min(len(candidates), 1+t.sessions.Len()/evictedShare))
	}
	return !t.full()
}

func (t *Table) full() bool {
	return !t.server.enabled && t.sessions.Len()-t.admission.overLimit >= t.numbers.Sessions
}

// makeRoomToRefuse is makeRoom for a session that is over the limit.
func (t *Table) makeRoomToRefuse() bool {
	if t.server.enabled {
		return false // a server charges each session to its node's budget
	}
	if t.admission.overLimit < t.numbers.Sessions/overLimitShare {
		return true
	}
	return t.evict(t.sessions.Values(), func(s *Session) bool { return s.in.overLimit && !s.awaited() })
}

// unused reports whether dropping the session would lose nothing that anybody waits for now.
func (s *Session) unused() bool { return s.idle() || s.peer.gone && !s.awaited() }

// expendable reports whether a full table may drop the session. Either its peer has left or takes ever new lanes, or
// the session has been unused for so long that the peer sends a restart probe before its next message. Even then, a
// peer that is known to be connected keeps its default lane.
func (t *Table) expendable(s *Session) bool {
	if s.in.overLimit || !s.unused() {
		return false
	}
	if s.finished() {
		return true
	}
	probesFirst := t.now >= s.lastUse+probeAfterIdle+retryTime
	return probesFirst && (s.key.Lane != "" || !s.peer.watched())
}

// finished reports whether the session is unlikely to be used again.
func (s *Session) finished() bool {
	return s.peer.gone || s.key.Lane != "" && len(s.peer.sessions) > manyLanes
}

// watched reports whether a node would report the peer's departure, and has not done so.
func (p *peer) watched() bool {
	if p.leftNode {
		return false
	}
	for _, pt := range p.relays {
		_, named := pt.relay.out[p.url]
		if (named || pt.checkAt != 0) && !pt.absent {
			return true
		}
	}
	return false
}

// evict drops the least recently used of the sessions that may go, and reports whether there were any.
func (t *Table) evict(sessions []*Session, mayGo func(*Session) bool) bool {
	candidates := evictable(sessions, mayGo)
	t.forgetOldest(candidates, (len(candidates)+evictedShare-1)/evictedShare)
	return len(candidates) > 0
}

func evictable(sessions []*Session, mayGo func(*Session) bool) (candidates []*Session) {
	for _, s := range sessions {
		if !s.carriesPings() && mayGo(s) {
			candidates = append(candidates, s)
		}
	}
	return candidates
}

// carriesPings reports whether the session must stay, because the PINGs of the peer's data channels need one.
func (s *Session) carriesPings() bool { return len(s.peer.channels) > 0 && s == s.peer.sessions[0] }

// finishedWeight is how much faster a finished session ages. A peer that is just reconnecting still keeps its session.
const finishedWeight = 256

// weightedAge returns how long the session counts as unused.
func (t *Table) weightedAge(s *Session) uint64 {
	age := t.now - min(s.lastUse, t.now)
	if s.finished() {
		return age * finishedWeight
	}
	return age
}

// forgetOldest drops the count sessions of a list that count as unused for longest.
func (t *Table) forgetOldest(list []*Session, count int) {
	order.Sort(len(list), func(i, j int) bool {
		a, b := t.weightedAge(list[i]), t.weightedAge(list[j])
		return a > b || a == b && list[i].id < list[j].id
	}, func(i, j int) { list[i], list[j] = list[j], list[i] })
	t.forget(list[:count])
}
