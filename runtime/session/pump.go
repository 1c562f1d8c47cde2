package session

import "github.com/hyroute/hyroute/internal/congestion"

// pump sends as much as the paths accept, in the order of their schedulers. It returns the peers, and after them those
// that have waited for a relay and got their turn. It does not visit the other waiting peers, which would make a
// fan-out quadratic.
func (f *flusher) pump(peers []*peer) []*peer {
	for _, p := range peers {
		p.pump(f.env)
	}
	for _, r := range f.relays.all {
		for r.resumable() && r.stepLimit.left(f.env) {
			pt := r.waiting.next().path
			if p := pt.peer; !p.visited {
				peers = append(peers, p)
				f.prepare(p)
				p.pump(f.env)
				continue
			}
			weight := pt.waiting.len()
			bytes := pt.sendNext(f.env)
			if bytes > 0 {
				r.waiting.sent(&pt.relay.turn, bytes, weight)
			}
			pt.relay.queueAtRelay(f.env)
		}
	}
	return peers
}

// pump brings the peer's places in the schedulers up to date, and sends what need not wait for other peers.
func (p *peer) pump(v *env) {
	p.visited = true
	for _, s := range p.active() {
		s.tx.pump(v)
	}
	for _, c := range p.channels {
		c.pump(v)
	}
	for _, r := range p.relays {
		r.queueAtRelay(v)
	}
}

// pump queues the session on its paths. A few bytes for which nobody has to wait skip the schedulers.
func (tx *transmitter) pump(v *env) {
	for _, pt := range tx.use {
		if pt != nil && tx.out.isQuiet() && pt.isUncontended() && tx.unsent(v, tx.cursor(pt)) > 0 && tx.maySend(v, pt) {
			tx.sendChunks(v, pt)
		}
	}
	for i := range tx.cursors {
		tx.queueAtPath(v, &tx.cursors[i])
	}
}

func (pt *path) isUncontended() bool {
	return pt.waiting.len() == 0 && (pt.channel != nil || pt.relay.socket.waiting.len() == 0)
}

func (c *channelPath) pump(v *env) {
	for !c.blocked && c.path.nextAdmitted(v) != nil {
		if !c.stepLimit.left(v) {
			v.work.park(c.path.peer)
			return
		}
		c.path.sendNext(v)
	}
}

// nextAdmitted returns the turn of the session that sends next. It returns nil if there is none, or if that session
// waits for the path's limit. Then the others wait too, or quiet sessions could keep the limit filled for ever.
func (pt *path) nextAdmitted(v *env) *turn {
	if pt.waiting.len() == 0 {
		return nil
	}
	x := pt.waiting.next()
	if !pt.admits(v, x.session) {
		return nil
	}
	return x
}

// sendNext sends a frame of the session whose turn it is, and returns its size, or 0 if none was sent.
func (pt *path) sendNext(v *env) int {
	x := pt.nextAdmitted(v)
	if x == nil {
		return 0
	}
	s := x.session
	bytes := 0
	if !s.tx.isHeld(v, pt) { // another session may have used up the grant
		bytes = s.tx.sendChunks(v, pt)
	}
	if bytes == 0 {
		pt.waiting.pause(x)
		return 0
	}
	pt.waiting.sent(x, bytes, 1)
	s.tx.queueAtPath(v, s.tx.cursor(pt))
	return bytes
}

// queueAtPath updates the session's place among those that wait for the cursor's path.
func (tx *transmitter) queueAtPath(v *env, cur *cursor) {
	pt := cur.path
	backlog := tx.unsent(v, cur)
	if backlog == 0 {
		cur.leave()
		return
	}
	if cur.turn == nil {
		cur.turn = tx.session.newTurn()
	}
	if tx.isHeld(v, pt) {
		pt.waiting.pause(cur.turn)
		return
	}
	d := demand{bytes: min(backlog, pt.frameSize(v)), weight: 1, rank: backlog}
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
func (r *relayPath) queueAtRelay(v *env) {
	q := &r.socket.waiting
	if r.path.waiting.backlogs == 0 {
		q.leave(&r.turn)
		return
	}
	x := r.path.nextAdmitted(v)
	if x == nil || v.now < r.pausedUntil {
		q.pause(&r.turn)
		return
	}
	q.wait(&r.turn, demand{bytes: x.bytes(), weight: r.path.waiting.len(), rank: x.rank})
}

// awaitBlockedRelays queues the peer at its blocked relays, which hold back its PINGs.
func (p *peer) awaitBlockedRelays() {
	for _, r := range p.relays {
		if r.socket.blocked {
			r.awaitRelay()
		}
	}
}

// awaitRelay makes pump visit the peer once the relay has room, even if the peer has no chunks to send.
func (r *relayPath) awaitRelay() {
	if !r.turn.waits() {
		r.socket.waiting.wait(&r.turn, demand{weight: 1, rank: quietRank})
	}
}

// unsent estimates the bytes that the session has for the cursor's path. It is 0 if a window holds them back.
func (tx *transmitter) unsent(v *env, cur *cursor) int {
	bytes := 0
	if max(cur.at, tx.out.seen)+1 < tx.out.next {
		bytes = max(tx.out.unseenCost, chunkCost)
	}
	if tx.session.hasChunkReady(v) {
		bytes += tx.out.unnumbered() + chunkCost
	}
	if bytes == 0 || !tx.use.has(cur.path) || tx.session.suspended() {
		return 0
	}
	return bytes
}

// isHeld reports whether a login or the relay's grant keeps this session off the path, while others may use it.
func (tx *transmitter) isHeld(v *env, pt *path) bool {
	loggingIn := pt.relay != nil && pt.relay.socket.loggingIn
	return loggingIn && tx.out.unseenCost+tx.out.unnumbered() > 4*congestion.SmallMessage || tx.bulk.holds(v, pt)
}

// admits reports whether the path's limit has room for another frame of session s.
func (pt *path) admits(v *env, s *Session) bool {
	f := &pt.flight
	if s.out.isQuiet() && !f.crowded(v) {
		return true
	}
	most := f.limit(v)
	if pt.channel != nil && pt.state == inDoubt || pt.hedging() && s.tx.use.hedged() && s.tx.use[1].open() {
		most = v.numbers.Frame // the relay carries the data too; keep the queue short for the PING
	}
	// If no acknowledgement is awaited, none would make room.
	return f.inFlight() < most || len(f.frames) == 0 && s.out.unseenCost == 0
}

// maySend reports whether all limits allow a frame of the session on the path.
func (tx *transmitter) maySend(v *env, pt *path) bool {
	return pt.writable(v) && pt.admits(v, tx.session) && !tx.isHeld(v, pt) && !tx.session.suspended()
}

// sendLastChunks sends what a closing session can still number.
func (tx *transmitter) sendLastChunks(v *env) {
	tx.use = tx.session.peer.choose(v, tx.session.key.Set) // a path in use may have closed in this step
	tx.bulk = bulk{}
	for tx.out.part == nil && tx.session.hasChunkReady(v) {
		sent := tx.sendOutOfTurn(v)
		if !sent {
			return
		}
	}
}

// sendOutOfTurn sends at most one frame on each path in use, and reports whether it sent any.
func (tx *transmitter) sendOutOfTurn(v *env) bool {
	bytes := 0
	for _, pt := range tx.use {
		if pt != nil && tx.maySend(v, pt) {
			bytes += tx.sendChunks(v, pt)
		}
	}
	return bytes > 0
}
