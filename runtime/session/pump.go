package session

import "github.com/hyroute/hyroute/internal/congestion"

// pump sends as much as the paths accept, in the order of their schedulers. It returns the peers, and after them those
// that have waited for a relay and got their turn. It does not visit the other waiting peers, which would make a
// fan-out quadratic.
func (t *Table) pump(peers []*peer) []*peer {
	for _, p := range peers {
		p.pump(t)
	}
	for _, r := range t.relays {
		for r.resumable() && r.stepLimit.left(t) {
			pt := r.waiting.next().path
			if p := pt.peer; !p.visited {
				peers = append(peers, p)
				p.prepare(t)
				p.pump(t)
				continue
			}
			weight := pt.waiting.len()
			bytes := pt.sendNext(t)
			if bytes > 0 {
				r.waiting.sent(&pt.turn, bytes, weight)
			}
			pt.queueAtRelay(t)
		}
	}
	return peers
}

// pump brings the peer's places in the schedulers up to date, and sends what need not wait for other peers.
func (p *peer) pump(t *Table) {
	p.visited = true
	for _, s := range p.active() {
		s.pump(t)
	}
	for _, pt := range p.channels {
		pt.pumpChannel(t)
	}
	for _, pt := range p.relays {
		pt.queueAtRelay(t)
	}
}

// pump queues the session on its paths. A few bytes for which nobody has to wait skip the schedulers.
func (s *Session) pump(t *Table) {
	for _, pt := range s.use {
		if pt != nil && s.isQuiet() && pt.isUncontended() && s.unsent(t, s.cursor(pt)) > 0 && s.maySend(t, pt) {
			s.sendChunks(t, pt)
		}
	}
	for i := range s.cursors {
		s.queueAtPath(t, &s.cursors[i])
	}
}

func (pt *path) isUncontended() bool {
	return pt.waiting.len() == 0 && (pt.relay == nil || pt.relay.waiting.len() == 0)
}

func (pt *path) pumpChannel(t *Table) {
	for !pt.blocked && pt.nextAdmitted(t) != nil {
		if !pt.stepLimit.left(t) {
			t.park(pt.peer)
			return
		}
		pt.sendNext(t)
	}
}

// nextAdmitted returns the turn of the session that sends next. It returns nil if there is none, or if that session
// waits for the path's limit. Then the others wait too, or quiet sessions could keep the limit filled for ever.
func (pt *path) nextAdmitted(t *Table) *turn {
	if pt.waiting.len() == 0 {
		return nil
	}
	x := pt.waiting.next()
	if !pt.admits(t, x.session) {
		return nil
	}
	return x
}

// sendNext sends a frame of the session whose turn it is, and returns its size, or 0 if none was sent.
func (pt *path) sendNext(t *Table) int {
	x := pt.nextAdmitted(t)
	if x == nil {
		return 0
	}
	s := x.session
	bytes := 0
	if !s.isHeld(t, pt) { // another session may have used up the grant
		bytes = s.sendChunks(t, pt)
	}
	if bytes == 0 {
		pt.waiting.pause(x)
		return 0
	}
	pt.waiting.sent(x, bytes, 1)
	s.queueAtPath(t, s.cursor(pt))
	return bytes
}

// queueAtPath updates the session's place among those that wait for the cursor's path.
func (s *Session) queueAtPath(t *Table, cur *cursor) {
	pt := cur.path
	backlog := s.unsent(t, cur)
	if backlog == 0 {
		cur.leave()
		return
	}
	if cur.turn == nil {
		cur.turn = s.newTurn()
	}
	if s.isHeld(t, pt) {
		pt.waiting.pause(cur.turn)
		return
	}
	d := demand{bytes: min(backlog, pt.frameSize(t)), weight: 1, rank: backlog}
	if s.isQuiet() {
		d.rank = quietRank
	}
	pt.waiting.wait(cur.turn, d)
}

func (s *Session) newTurn() *turn { return &turn{session: s, id: s.id} }

// leave gives up the session's place on the cursor's path.
func (cur *cursor) leave() {
	if cur.turn != nil {
		cur.path.waiting.leave(cur.turn)
	}
}

// queueAtRelay updates the path's place among those that wait for its relay. The path gets a share for each waiting
// session, so that lanes and peers count alike.
func (pt *path) queueAtRelay(t *Table) {
	q := &pt.relay.waiting
	if pt.waiting.backlogs == 0 {
		q.leave(&pt.turn)
		return
	}
	x := pt.nextAdmitted(t)
	if x == nil || t.now < pt.pausedUntil {
		q.pause(&pt.turn)
		return
	}
	q.wait(&pt.turn, demand{bytes: x.bytes(), weight: pt.waiting.len(), rank: x.rank})
}

// awaitRelay makes pump visit the peer once the relay has room, even if the peer has no chunks to send.
func (pt *path) awaitRelay() {
	if !pt.turn.waits() {
		pt.relay.waiting.wait(&pt.turn, demand{weight: 1, rank: quietRank})
	}
}

// unsent estimates the bytes that the session has for the cursor's path. It is 0 if a window holds them back.
func (s *Session) unsent(t *Table, cur *cursor) int {
	bytes := 0
	if max(cur.at, s.seen)+1 < s.next {
		bytes = max(s.unseenCost, chunkCost)
	}
	if s.hasChunkReady(t) {
		bytes += s.unnumbered() + chunkCost
	}
	if bytes == 0 || !s.use.has(cur.path) || s.suspended() {
		return 0
	}
	return bytes
}

// unnumbered returns the bytes that have no chunk yet.
func (s *Session) unnumbered() int {
	if s.part == nil {
		return s.queueBytes
	}
	return s.queueBytes + s.part.Size - s.part.sent
}

// isQuiet reports whether the session has so little to send and in flight that it need not wait for a limit.
func (s *Session) isQuiet() bool { return s.unseenCost+s.unnumbered() <= congestion.SmallMessage }

// isHeld reports whether a login or the relay's grant keeps this session off the path, while others may use it.
func (s *Session) isHeld(t *Table, pt *path) bool {
	loggingIn := pt.relay != nil && pt.relay.loggingIn
	return loggingIn && s.unseenCost+s.unnumbered() > 4*congestion.SmallMessage || s.bulk.holds(t, pt)
}

// admits reports whether the path's limit has room for another frame of session s.
func (pt *path) admits(t *Table, s *Session) bool {
	f := &pt.flight
	if s.isQuiet() && !f.crowded(t) {
		return true
	}
	most := f.limit(t)
	if pt.relay == nil && pt.state == inDoubt || pt.hedging() && s.hedged() && s.use[1].open() {
		most = t.numbers.Frame // the relay carries the data too; keep the queue short for the PING
	}
	// If no acknowledgement is awaited, none would make room.
	return f.inFlight() < most || len(f.frames) == 0 && s.unseenCost == 0
}

// maySend reports whether all limits allow a frame of the session on the path.
func (s *Session) maySend(t *Table, pt *path) bool {
	return pt.writable(t) && pt.admits(t, s) && !s.isHeld(t, pt) && !s.suspended()
}

// sendOutOfTurn sends at most one frame on each path in use, and reports whether it sent any.
func (s *Session) sendOutOfTurn(t *Table) bool {
	bytes := 0
	for _, pt := range s.use {
		if pt != nil && s.maySend(t, pt) {
			bytes += s.sendChunks(t, pt)
		}
	}
	return bytes > 0
}
