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
		s.tx.pump(t)
	}
	for _, pt := range p.channels {
		pt.pumpChannel(t)
	}
	for _, pt := range p.relays {
		pt.queueAtRelay(t)
	}
}

// pump queues the session on its paths. A few bytes for which nobody has to wait skip the schedulers.
func (tx *transmitter) pump(t *Table) {
	for _, pt := range tx.use {
		if pt != nil && tx.out.isQuiet() && pt.isUncontended() && tx.unsent(t, tx.cursor(pt)) > 0 && tx.maySend(t, pt) {
			tx.sendChunks(t, pt)
		}
	}
	for i := range tx.cursors {
		tx.queueAtPath(t, &tx.cursors[i])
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
	if !s.tx.isHeld(t, pt) { // another session may have used up the grant
		bytes = s.tx.sendChunks(t, pt)
	}
	if bytes == 0 {
		pt.waiting.pause(x)
		return 0
	}
	pt.waiting.sent(x, bytes, 1)
	s.tx.queueAtPath(t, s.tx.cursor(pt))
	return bytes
}

// queueAtPath updates the session's place among those that wait for the cursor's path.
func (tx *transmitter) queueAtPath(t *Table, cur *cursor) {
	pt := cur.path
	backlog := tx.unsent(t, cur)
	if backlog == 0 {
		cur.leave()
		return
	}
	if cur.turn == nil {
		cur.turn = tx.session.newTurn()
	}
	if tx.isHeld(t, pt) {
		pt.waiting.pause(cur.turn)
		return
	}
	d := demand{bytes: min(backlog, pt.frameSize(t)), weight: 1, rank: backlog}
	if tx.out.isQuiet() {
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
func (tx *transmitter) unsent(t *Table, cur *cursor) int {
	bytes := 0
	if max(cur.at, tx.out.seen)+1 < tx.out.next {
		bytes = max(tx.out.unseenCost, chunkCost)
	}
	if tx.session.hasChunkReady(t) {
		bytes += tx.out.unnumbered() + chunkCost
	}
	if bytes == 0 || !tx.use.has(cur.path) || tx.session.suspended() {
		return 0
	}
	return bytes
}

// isHeld reports whether a login or the relay's grant keeps this session off the path, while others may use it.
func (tx *transmitter) isHeld(t *Table, pt *path) bool {
	loggingIn := pt.relay != nil && pt.relay.loggingIn
	return loggingIn && tx.out.unseenCost+tx.out.unnumbered() > 4*congestion.SmallMessage || tx.bulk.holds(t, pt)
}

// admits reports whether the path's limit has room for another frame of session s.
func (pt *path) admits(t *Table, s *Session) bool {
	f := &pt.flight
	if s.out.isQuiet() && !f.crowded(t) {
		return true
	}
	most := f.limit(t)
	if pt.relay == nil && pt.state == inDoubt || pt.hedging() && s.tx.use.hedged() && s.tx.use[1].open() {
		most = t.numbers.Frame // the relay carries the data too; keep the queue short for the PING
	}
	// If no acknowledgement is awaited, none would make room.
	return f.inFlight() < most || len(f.frames) == 0 && s.out.unseenCost == 0
}

// maySend reports whether all limits allow a frame of the session on the path.
func (tx *transmitter) maySend(t *Table, pt *path) bool {
	return pt.writable(t) && pt.admits(t, tx.session) && !tx.isHeld(t, pt) && !tx.session.suspended()
}

// sendLastChunks sends what a closing session can still number.
func (tx *transmitter) sendLastChunks(t *Table) {
	tx.use = tx.session.peer.choose(t, tx.session.key.Set) // a path in use may have closed in this step
	tx.bulk = bulk{}
	for tx.out.part == nil && tx.session.hasChunkReady(t) {
		sent := tx.sendOutOfTurn(t)
		if !sent {
			return
		}
	}
}

// sendOutOfTurn sends at most one frame on each path in use, and reports whether it sent any.
func (tx *transmitter) sendOutOfTurn(t *Table) bool {
	bytes := 0
	for _, pt := range tx.use {
		if pt != nil && tx.maySend(t, pt) {
			bytes += tx.sendChunks(t, pt)
		}
	}
	return bytes > 0
}
