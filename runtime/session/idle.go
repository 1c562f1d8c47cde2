package session

// forget drops sessions that are not awaited. It also drops their peers, unless those have another session or a data
// channel.
func (t *Table) forget(list []*Session) {
	for _, s := range list {
		t.windows[sending].remove(s)
		t.windows[receiving].remove(s)
		s.out.dropExpired(t)
		s.in.dropOpen(t)
		s.in.dropBuffer(t)
		s.in.setOverLimit(t, false)
		t.sessions.Remove(s.id)
		s.tx.startOver()
	}
	updated := map[uint64]bool{}
	for _, s := range list {
		if p := s.peer; !updated[p.id] {
			updated[p.id] = true
			p.removeForgotten(t)
		}
	}
}

// removeForgotten removes the sessions that the table no longer has.
func (p *peer) removeForgotten(t *Table) {
	var kept []*Session
	for _, s := range p.sessions {
		if t.sessions.Get(s.id) != nil {
			kept = append(kept, s)
		}
	}
	t.server.count(p, -1)
	p.sessions = kept
	t.mark(p)
	t.server.count(p, 1)
	p.lanes = nil
	t.forgetIfUnused(p)
}

// awaited reports whether any session with the peer is awaited.
func (p *peer) awaited() bool {
	for _, s := range p.active() {
		if s.awaited() {
			return true
		}
	}
	return false
}

// forgetIfUnused drops a peer that has neither a session nor a data channel.
func (t *Table) forgetIfUnused(p *peer) {
	if len(p.sessions) > 0 || len(p.channels) > 0 {
		return
	}
	for _, pt := range p.relays {
		pt.relay.waiting.leave(&pt.turn)
		pt.relay.freeHandle(t, p.url)
	}
	delete(t.peers, p.url)
	t.latest = nil
}

// sweepEvery is the interval, in ms, between searches for long-unused sessions. A sweep runs along with other work, and
// never wakes the host.
const sweepEvery = 3600_000

// shrinkAfter is how long, in ms, a session is unused before it frees everything but its position in the streams. The
// position is kept for Numbers.Forget, because the peer may be offline with messages in its store.
const shrinkAfter = 24 * 3600_000

// longestGap is the most, in ms, that the time between two steps adds to the age of a session. A longer gap may be a
// step of the wall clock, which hosts cannot tell from sleep. The peer then takes the session for fresh and sends
// without a restart probe, so dropping the session would lose those messages.
const longestGap = shrinkAfter / 2

// discountGap applies longestGap before the clock advances to now.
func (t *Table) discountGap(now uint64) {
	if now <= t.now+longestGap {
		return
	}
	excess := now - t.now - longestGap
	t.discounted += excess
	for _, s := range t.sessions.Values() {
		s.lastUse += excess
	}
}

// sweep drops or shrinks the sessions that have long been unused. Their incomplete incoming messages are freed.
func (t *Table) sweep() {
	t.sweepDue = false
	t.admission.added = 0
	var unused []*Session
	for _, p := range t.sortedPeers() {
		for _, s := range p.sessions {
			if s.longUnused(t) {
				unused = append(unused, s)
			} else if s.settled() && t.now >= s.lastUse+shrinkAfter {
				t.mark(p)
				s.out.shrink(t)
				s.dropPartial(t)
			}
		}
	}
	t.forget(unused)
	t.limitDormant(t.numbers.Dormant, 0)
	if lanes := t.dormantLanes(); lanes < t.numbers.Dormant {
		t.limitDormant(lanes, 2*lanes)
	}
}

// retryTime is how long, in ms, an absent peer may still be retrying messages with the default deadline.
const retryTime = 60_000

// dormantLanes returns the limit on the dormant sessions of all peers that take ever new lanes.
func (t *Table) dormantLanes() int { return min(t.numbers.Dormant, t.numbers.DormantLanes) }

// tooManyDormant reports whether n exceeds a limit on dormant sessions. A server applies its limit in forgetDeparted.
func (t *Table) tooManyDormant(n int) bool { return !t.server.enabled && n > t.dormantLanes() }

// limitDormant forgets the oldest dormant sessions beyond limit, among the peers with more than lanes sessions.
func (t *Table) limitDormant(limit, lanes int) {
	if !t.tooManyDormant(t.sessions.Len()) {
		return
	}
	var dormant []*Session
	for _, s := range t.sessions.Values() {
		if len(s.peer.sessions) > lanes && t.dormant(s) && !s.awaited() && len(s.peer.channels) == 0 {
			dormant = append(dormant, s)
		}
	}
	if len(dormant) > limit {
		t.forgetOldest(dormant, len(dormant)-limit)
	}
}

// dormant reports whether the peer has left, or has not used the session for long.
func (t *Table) dormant(s *Session) bool {
	p := s.peer
	switch {
	case p.absent:
		return t.now >= max(s.lastUse, p.absentSince)+retryTime
	case len(p.sessions) > 2*t.dormantLanes(): // it takes ever new lanes, and probes before it uses an old one
		return t.now >= s.lastUse+probeAfterIdle+retryTime
	}
	return t.now >= s.lastUse+shrinkAfter && !p.watched() // its departure may have gone unreported
}

// longUnused reports whether the session is old enough to drop.
func (s *Session) longUnused(t *Table) bool {
	if t.server.enabled {
		return false // the departure of a forgotten peer would go unnoticed
	}
	keep := t.numbers.Forget
	if s.handshake.pinc == 0 {
		keep = min(keep, shrinkAfter) // the peer never answered
	}
	return t.now >= s.lastUse+keep && !s.awaited() && !s.carriesPings()
}

// dropPartial frees incomplete messages. The session continues as after a restore, so the peer sends them again.
func (s *Session) dropPartial(t *Table) {
	if s.in.open.begun || s.in.buffer.count > 0 {
		s.in.continueAfter(t, s.in.rinc, s.in.handedOver())
		s.restoreSending(t)
		t.touch(s.peer)
	}
}

// partialBytes returns the size of the incomplete messages held for the peer.
func (p *peer) partialBytes() (n int) {
	for _, s := range p.sessions {
		n += s.in.open.size + s.in.bufferCost
	}
	return n
}

// limitPartial is called when p has left. It frees the incomplete messages from p if those from all departed peers
// exceed Numbers.Largest. That allowance lets a transfer resume after a reconnect, and keeps senders that never return
// from filling the memory.
func (t *Table) limitPartial(p *peer) {
	if p.partialBytes() == 0 {
		return
	}
	total := 0
	for _, other := range t.peers {
		if other.gone {
			total += other.partialBytes()
		}
	}
	if total > t.numbers.Largest {
		for _, s := range p.sessions {
			s.dropPartial(t)
		}
	}
}
