package session

// sweepEvery is the interval, in ms, between searches for long-unused sessions. A sweep runs along with other work, and
// never wakes the host.
const sweepEvery = 3600_000

// shrinkAfter is how long, in ms, a session is unused before it frees everything but its position in the streams. The
// position is kept for Numbers.Forget, because the peer may be offline with messages in its store.
const shrinkAfter = 24 * 3600_000

// sweeper drops the sessions that have long been unused.
type sweeper struct {
	*env
	peers    *peerIndex
	sessions *sessionIndex

	due   bool // the next Flush sweeps
	added int  // sessions that were created since the last sweep
}

// advance makes a sweep due if an interval ends before the clock advances to now.
func (w *sweeper) advance(now uint64) { w.due = w.due || now/sweepEvery > w.now/sweepEvery }

// sessionAdded makes a sweep due early if the table grows fast.
func (w *sweeper) sessionAdded() {
	w.added++
	if w.tooManyDormant(w.sessions.byID.Len()) && w.added >= w.sessions.byID.Len()/evictedShare {
		w.due = true
	}
}

// sweep drops or shrinks the sessions that have long been unused. Their incomplete incoming messages are freed.
func (w *sweeper) sweep() {
	w.due = false
	w.added = 0
	var unused []*Session
	for _, p := range w.peers.sorted() {
		for _, s := range p.sessions {
			if s.longUnused(w.env) {
				unused = append(unused, s)
			} else if s.settled() && w.now >= s.lastUse+shrinkAfter {
				w.markSession(s)
				s.out.shrink(w.env)
				s.dropPartial(w.env)
			}
		}
	}
	w.sessions.forget(unused)
	w.limitDormant(w.numbers.Dormant, 0)
	if lanes := w.dormantLanes(); lanes < w.numbers.Dormant {
		w.limitDormant(lanes, 2*lanes)
	}
}

// retryTime is how long, in ms, an absent peer may still be retrying messages with the default deadline.
const retryTime = 60_000

// dormantLanes returns the limit on the dormant sessions of all peers that take ever new lanes.
func (w *sweeper) dormantLanes() int { return min(w.numbers.Dormant, w.numbers.DormantLanes) }

// tooManyDormant reports whether n exceeds a limit on dormant sessions. A server applies its limit in forgetDeparted.
func (w *sweeper) tooManyDormant(n int) bool { return !w.server.enabled && n > w.dormantLanes() }

// limitDormant forgets the oldest dormant sessions beyond limit, among the peers with more than lanes sessions.
func (w *sweeper) limitDormant(limit, lanes int) {
	if !w.tooManyDormant(w.sessions.byID.Len()) {
		return
	}
	var dormant []*Session
	for _, s := range w.sessions.byID.Values() {
		if len(s.peer.sessions) > lanes && w.dormant(s) && !s.awaited() && len(s.peer.channels) == 0 {
			dormant = append(dormant, s)
		}
	}
	if len(dormant) > limit {
		w.sessions.forgetOldest(dormant, len(dormant)-limit)
	}
}

// dormant reports whether the peer has left, or has not used the session for long.
func (w *sweeper) dormant(s *Session) bool {
	p := s.peer
	switch {
	case p.absent:
		return w.now >= max(s.lastUse, p.absentSince)+retryTime
	case len(p.sessions) > 2*w.dormantLanes(): // it takes ever new lanes, and probes before it uses an old one
		return w.now >= s.lastUse+probeAfterIdle+retryTime
	}
	return w.now >= s.lastUse+shrinkAfter && !p.watched() // its departure may have gone unreported
}

// longUnused reports whether the session is old enough to drop.
func (s *Session) longUnused(v *env) bool {
	if v.server.enabled {
		return false // the departure of a forgotten peer would go unnoticed
	}
	keep := v.numbers.Forget
	if s.handshake.pinc == 0 {
		keep = min(keep, shrinkAfter) // the peer never answered
	}
	return v.now >= s.lastUse+keep && !s.awaited() && !s.carriesPings()
}
