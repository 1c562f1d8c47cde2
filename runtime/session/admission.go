package session

import "github.com/hyroute/hyroute/runtime/frame"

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

// admission applies a table's limits on sessions.
type admission struct {
	*env
	peers    *peerIndex
	sessions *sessionIndex
	sweeper  *sweeper

	nextSearch uint64 // see searchRate
}

// sessionOf returns the session that a frame belongs to, or nil if there is no room. If a short frame matches no
// session, all of the peer's sessions answer with a hello; one is created if there is none.
func (a *admission) sessionOf(p *peer, h *frame.Header) *Session {
	if h.Long {
		return a.sessionForFrame(p, Key{CarrierSet(h.Hello.Set), h.Hello.Lane})
	}
	if s := p.withTag(h.Tag); s != nil {
		if s.in.overLimit {
			return a.sessionForFrame(p, s.key) // there may be room by now
		}
		return s
	}
	if len(p.sessions) == 0 {
		return a.sessionForFrame(p, Key{Set: Relay | Direct})
	}
	a.work.touch(p)
	for _, s := range p.sessions[1:] {
		s.handshake.scheduleHello()
	}
	return p.sessions[0]
}

// session returns the peer's session with that key, creating it if necessary. It returns nil if there is no room.
func (a *admission) session(p *peer, key Key) *Session {
	if s := p.withKey(key); s != nil && !s.in.overLimit {
		return s
	}
	hasRoom := a.makeRoom(p)
	if !hasRoom {
		a.peers.forgetIfUnused(p)
		return nil
	}
	return a.admit(p, key)
}

// sessionForPost is like session, but a full table still has room for a peer that it has admitted. The answer to that
// peer's request may need a session of its own.
func (a *admission) sessionForPost(p *peer, key Key) *Session {
	s := a.session(p, key)
	if s != nil || len(p.sessions) >= a.numbers.PeerSessions {
		return s
	}
	for _, other := range p.sessions {
		if !other.in.overLimit {
			return a.admit(p, key)
		}
	}
	return nil
}

// admit creates the session with that key, or ends its refusals.
func (a *admission) admit(p *peer, key Key) *Session {
	s := p.withKey(key)
	if s == nil {
		return a.addSession(p, key)
	}
	a.sessions.setOverLimit(s, false)
	return s
}

// sessionForFrame is like session, but returns one that is over the limit if there is no room. It returns nil if there
// is no room even for that.
func (a *admission) sessionForFrame(p *peer, key Key) *Session {
	if s := a.session(p, key); s != nil {
		return s
	}
	if s := p.withKey(key); s != nil {
		return s
	}
	hasRoom := a.makeRoomToRefuse()
	if !hasRoom {
		return nil
	}
	s := a.addSession(p, key)
	a.sessions.setOverLimit(s, true)
	return s
}

func (a *admission) addSession(p *peer, key Key) *Session {
	s := a.sessions.add(p, key)
	a.sweeper.sessionAdded()
	return s
}

// makeRoom drops sessions if a new one with p would exceed a limit. It reports whether there is room.
func (a *admission) makeRoom(p *peer) bool {
	if len(p.sessions) >= a.numbers.PeerSessions {
		evicted := a.evict(p.sessions, (*Session).unused)
		if !evicted {
			return false
		}
	}
	if a.full() && a.now >= a.nextSearch {
		a.nextSearch = a.now + uint64(a.sessions.byID.Len()/searchRate)
		candidates := evictable(a.sessions.byID.Values(), a.expendable)
		a.sessions.forgetOldest(candidates, min(len(candidates), 1+a.sessions.byID.Len()/evictedShare))
	}
	return !a.full()
}

func (a *admission) full() bool {
	return !a.server.enabled && a.sessions.byID.Len()-a.sessions.overLimit >= a.numbers.Sessions
}

// makeRoomToRefuse is makeRoom for a session that is over the limit.
func (a *admission) makeRoomToRefuse() bool {
	if a.server.enabled {
		return false // a server charges each session to its node's budget
	}
	if a.sessions.overLimit < a.numbers.Sessions/overLimitShare {
		return true
	}
	return a.evict(a.sessions.byID.Values(), func(s *Session) bool { return s.in.overLimit && !s.awaited() })
}

// unused reports whether dropping the session would lose nothing that anybody waits for now.
func (s *Session) unused() bool { return s.idle() || s.peer.gone && !s.awaited() }

// expendable reports whether a full table may drop the session. Either its peer has left or takes ever new lanes, or
// the session has been unused for so long that the peer sends a restart probe before its next message. Even then, a
// peer that is known to be connected keeps its default lane.
func (a *admission) expendable(s *Session) bool {
	if s.in.overLimit || !s.unused() {
		return false
	}
	if s.finished() {
		return true
	}
	probesFirst := a.now >= s.lastUse+probeAfterIdle+retryTime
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
	for _, r := range p.relays {
		_, named := r.socket.out[p.url]
		if (named || r.checkAt != 0) && !r.absent {
			return true
		}
	}
	return false
}

// evict drops the least recently used of the sessions that may go, and reports whether there were any.
func (a *admission) evict(sessions []*Session, mayGo func(*Session) bool) bool {
	candidates := evictable(sessions, mayGo)
	a.sessions.forgetOldest(candidates, (len(candidates)+evictedShare-1)/evictedShare)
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
