package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/order"
)

// makeRoom drops a session if a new one with p would exceed a limit. It reports whether there is room.
func (t *Table) makeRoom(p *peer) bool {
	if t.server.enabled {
		return len(p.sessions) < serverPeerSessions || t.forgetOne(p.sessions)
	}
	t.sweepDue = t.sweepDue || t.tooManyDormant(t.sessions.Len())
	return t.sessions.Len() < t.numbers.Sessions || t.forgetOne(t.sessions.Values())
}

// forgetOne drops the least recently used idle session among the candidates, and reports whether there was one.
func (t *Table) forgetOne(candidates []*Session) bool {
	var oldest *Session
	for _, s := range candidates {
		last := len(s.peer.sessions) == 1 && len(s.peer.channels) > 0 // the channels' PINGs need a session
		if !last && s.idle() && (oldest == nil || s.lastUse < oldest.lastUse ||
			s.lastUse == oldest.lastUse && s.id < oldest.id) {
			oldest = s
		}
	}
	if oldest == nil {
		return false
	}
	t.forget(oldest)
	return true
}

// forget drops a session. It also drops the peer, unless the peer has another session or a data channel.
func (t *Table) forget(s *Session) {
	t.windows[sending].remove(s)
	t.windows[receiving].remove(s)
	s.dropOpen(t)
	s.dropBuffer(t)
	t.sessions.Remove(s.id)
	for _, cur := range s.cursors {
		cur.path.flight.forget(s.id, frame.MaxVarint)
	}
	p := s.peer
	if p.gone {
		t.countGone(-1)
	}
	for i, other := range p.sessions {
		if other == s {
			p.sessions = append(p.sessions[:i:i], p.sessions[i+1:]...)
			break
		}
	}
	t.forgetIfUnused(p)
}

// forgetIfUnused drops a peer that has neither a session nor a data channel.
func (t *Table) forgetIfUnused(p *peer) {
	if len(p.sessions) > 0 || len(p.channels) > 0 {
		return
	}
	for _, pt := range p.relays {
		pt.relay.waiting.remove(pt)
		pt.relay.freeHandle(p.url)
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
	for _, s := range t.sessions.Values() {
		s.lastUse += excess
	}
}

// sweep drops or shrinks the settled sessions that have long been unused. Their incomplete incoming messages are freed.
func (t *Table) sweep() {
	t.sweepDue = false
	for _, p := range t.inOrder() {
		for s := p.longUnused(t); s != nil; s = p.longUnused(t) {
			t.forget(s)
		}
		for _, s := range p.sessions {
			if s.settled() && t.now >= s.lastUse+shrinkAfter {
				s.shrink(t)
			}
		}
	}
	t.limitDormant()
	t.server.sweepAbove = max(t.numbers.Sessions, t.server.goneSessions*5/4) // unsettled sessions have stayed
}

// dormantAfter is how long, in ms, an absent peer may still be retrying messages with the default deadline.
const dormantAfter = 60_000

func (t *Table) tooManyDormant(n int) bool { return t.numbers.Dormant > 0 && n > t.numbers.Dormant }

// limitDormant forgets the oldest sessions of peers that left. A peer that has been silent for a day counts too,
// because the node reports a departure only on a socket that has used the peer. A server learns of every departure.
func (t *Table) limitDormant() {
	if !t.tooManyDormant(t.sessions.Len()) {
		return
	}
	var dormant []*Session
	for _, s := range t.sessions.Values() {
		left := s.peer.absent && t.now >= s.lastUse+dormantAfter || t.now >= s.lastUse+shrinkAfter
		if t.server.enabled {
			left = s.peer.gone
		}
		if left && s.settled() && len(s.peer.channels) == 0 {
			dormant = append(dormant, s)
		}
	}
	order.Sort(len(dormant), func(i, j int) bool {
		a, b := dormant[i], dormant[j]
		return a.lastUse < b.lastUse || a.lastUse == b.lastUse && a.id < b.id
	}, func(i, j int) { dormant[i], dormant[j] = dormant[j], dormant[i] })
	for ; t.tooManyDormant(len(dormant)); dormant = dormant[1:] {
		dormant[0].shrink(t)
		t.forget(dormant[0])
	}
}

// longUnused returns the least recently used session that is old enough to drop, or nil. A peer's last session stays
// while it has data channels, because their PINGs need a session.
func (p *peer) longUnused(t *Table) (oldest *Session) {
	if t.server.enabled && !p.gone {
		return nil // the departure of a forgotten peer would go unnoticed
	}
	if len(p.sessions) == 1 && len(p.channels) > 0 {
		return nil
	}
	for _, s := range p.sessions {
		keep := t.numbers.Forget
		if s.pinc == 0 {
			keep = min(keep, shrinkAfter) // the peer never answered
		}
		if s.settled() && t.now >= s.lastUse+keep && (oldest == nil || s.lastUse < oldest.lastUse) {
			oldest = s
		}
	}
	return oldest
}

// shrink frees the expired messages of a settled session, and the incomplete messages from the peer.
func (s *Session) shrink(t *Table) {
	if s.outstanding.len() > 0 {
		for _, m := range s.outstanding.list() {
			s.erase(m)
			m.leave(t, Expired, true)
		}
		s.chunks.compact(s.next-1, 0)
	}
	s.outstanding = fifo[*message]{}
	s.queue = fifo[*message]{}
	s.limits = flowControl{}
	s.dropPartial(t)
}

// dropPartial frees incomplete messages. The session continues as after a restore, so the peer sends them again.
func (s *Session) dropPartial(t *Table) {
	if s.open.begun || s.buffer.count > 0 {
		s.continueAfter(t, s.rinc, s.handedOver())
		s.restoreSending(t)
		t.touch(s.peer)
	}
}

// partialBytes returns the size of the incomplete messages held for the peer.
func (p *peer) partialBytes() (n int) {
	for _, s := range p.sessions {
		n += s.open.size + s.bufferCost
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
