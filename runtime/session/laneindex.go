package session

import "github.com/hyroute/hyroute/runtime/internal/order"

// A laneIndex keeps the idle sessions of a peer with many lanes out of each step, so that past lanes cost a message
// nothing. It is only a cache: a step has the same result without it, and snapshots omit it. workList.touch discards
// it, and Flush builds it again.
type laneIndex struct {
	active []*Session // ordered by ID, like peer.sessions

	// The other sessions are inactive.
	byKey map[Key]*Session
	byTag map[uint32]*Session
	paths [Relay | Direct + 1]pathList // what they use, by CarrierSet
}

// active returns the sessions that may have work or a timer.
func (p *peer) active() []*Session {
	if p.lanes == nil {
		return p.sessions
	}
	return p.lanes.active
}

// withKey returns the session that has this key, or nil.
func (p *peer) withKey(key Key) *Session {
	for _, s := range p.active() {
		if s.key == key {
			return s
		}
	}
	if p.lanes == nil {
		return nil
	}
	return p.lanes.byKey[key]
}

// withTag returns the session whose short frames from the peer have this tag, or nil.
func (p *peer) withTag(tag uint32) *Session {
	for _, s := range p.active() {
		if s.handshake.pinc != 0 && s.handshake.tag().in == tag {
			return s
		}
	}
	if p.lanes == nil {
		return nil
	}
	return p.lanes.byTag[tag]
}

// activate adds a session to the active ones. Call it before the session's tag can change.
func (x *laneIndex) activate(s *Session) {
	at := order.Search(len(x.active), func(i int) bool { return x.active[i].id >= s.id })
	if at < len(x.active) && x.active[at] == s {
		return
	}
	delete(x.byKey, s.key)
	delete(x.byTag, s.handshake.tag().in)
	x.active = append(x.active, nil)
	copy(x.active[at+1:], x.active[at:])
	x.active[at] = s
}

// checkLanePaths discards the index if its inactive sessions must change their paths.
func (p *peer) checkLanePaths(v *env) {
	for set, paths := range p.lanes.paths {
		if p.choose(v, CarrierSet(set)) != paths {
			p.lanes = nil
			return
		}
	}
}

// indexLanes deactivates the sessions that have nothing to do. The first one stays active, because it has the PINGs.
func (p *peer) indexLanes(v *env) {
	if p.lanes == nil {
		p.lanes = &laneIndex{byKey: map[Key]*Session{}, byTag: map[uint32]*Session{}}
		p.lanes.active = append(p.lanes.active, p.sessions...)
		for set := range p.lanes.paths {
			p.lanes.paths[set] = p.choose(v, CarrierSet(set))
		}
	}
	x := p.lanes
	active := x.active[:1]
	for _, s := range x.active[1:] {
		if s.hasWork(v) || s.tx.use != x.paths[s.key.Set&(Relay|Direct)] {
			active = append(active, s)
			continue
		}
		x.byKey[s.key] = s
		x.byTag[s.handshake.tag().in] = s
	}
	x.active = active
}

// hasWork reports whether a Flush, now or later, could send something for the session or change it.
func (s *Session) hasWork(v *env) bool {
	frameDue := s.in.ack.at != 0 || s.handshake.helloDue || s.in.takenDue || s.in.growth.announce
	timerRuns := s.tx.rtoAt != 0 || s.tx.inquiry.at != 0 || s.tx.bulk.until != 0 || s.out.limits.overtakeAt > v.now
	return !s.idle() || s.handshake.pinc == 0 || s.out.probe.returned != 0 || frameDue || timerRuns
}
