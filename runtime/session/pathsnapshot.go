package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// snapshot writes or reads a path. The format has the fields of both kinds for each path, so one of r and ch is a zero
// value that the caller discards.
func (pt *path) snapshot(c *snapshot.Codec, r *relayPath, ch *channelPath) {
	state := uint8(pt.state)
	c.Byte(&state)
	pt.state = pathState(state)
	for _, v := range []*uint64{
		&ch.stub, &ch.stepLimit.step, &r.pausedUntil, &pt.nextPing, &pt.streak, &pt.leaseStart, &pt.silentSince,
		&pt.doubtSince, &pt.heldSince, &pt.goodSince, &pt.srtt, &r.failures.fails, &r.failures.holdUntil,
		&r.fullNotices,
	} {
		c.Uint64(v)
	}
	c.Int(&ch.stepLimit.bytes)
	c.Int(&ch.stepLimit.perStep)
	pt.flight.snapshot(c)
	if c.Since(11) {
		ch.hedge.snapshot(c)
		c.Uint64(&r.returned)
		c.Uint64(&r.checkAt)
		c.Bool(&r.encrypted)
	}
	if c.Since(15) {
		c.Uint64(&ch.largeTries)
		c.Uint64(&ch.nextLarge)
	}
	if c.Since(17) {
		pt.waiting.snapshot(c)
	}
	c.Int(&pt.unanswered)
	for _, v := range []*bool{&ch.blocked, &pt.smallOK, &ch.largeOK, &pt.failuresCleared, &pt.measured, &pt.pingWanted,
		&r.absent} {
		c.Bool(v)
	}
	snapshot.LongSlice(c, &pt.pingChanges, &pt.pings, func(p *ping) {
		c.Uint32(&p.nonce)
		c.Uint64(&p.at)
		c.Bool(&p.large)
		c.Uint64(&p.sentBytes)
		if c.Since(11) {
			c.Int(&p.ahead)
		}
		if c.Since(16) {
			c.Uint64(&p.since)
		}
	})
}

func (ch *channelPath) snapshot(c *snapshot.Codec) { ch.path.snapshot(c, new(relayPath), ch) }

// snapshot writes or reads the path. findSocket resolves the stub that it has read.
func (r *relayPath) snapshot(c *snapshot.Codec, findSocket func(stub uint64) *relay) {
	stub := r.socket.stub
	c.Uint64(&stub)
	r.path.snapshot(c, r, new(channelPath))
	if c.Reading() {
		socket := findSocket(stub)
		if socket == nil {
			c.Fail(errReference)
			return
		}
		r.socket = socket
	}
	if c.Since(17) {
		r.socket.waiting.snapshotTurn(c, &r.turn)
	}
}

// skipTurnCount reads past a counter of a format without schedulers. stored(0.7.0)
func skipTurnCount(c *snapshot.Codec) {
	if !c.Since(17) {
		c.Uint64(new(uint64))
	}
}

// snapshotTurn writes or reads the place of session s on the cursor's path.
func (cur *cursor) snapshotTurn(c *snapshot.Codec, s *Session) {
	backlogged := cur.turn != nil && cur.turn.backlogged
	c.Bool(&backlogged)
	if !backlogged {
		return
	}
	if c.Reading() {
		cur.turn = s.newTurn()
	}
	cur.path.waiting.snapshotTurn(c, cur.turn)
}

// snapshotWaiting writes or reads the peers that wait for relay r, in a format without schedulers. stored(0.7.0)
func (t *Table) snapshotWaiting(c *snapshot.Codec, r *relay) {
	var peers []*peer
	if r.blocked {
		peers = t.peers.behind(r.stub)
	}
	if c.Since(10) {
		peers = t.peers.snapshotList(c, peers)
	}
	if !c.Reading() {
		return
	}
	for _, p := range peers {
		if relayed := p.findRelay(r.stub); relayed != nil && relayed.socket == r {
			relayed.awaitRelay()
		} else {
			c.Fail(errReference)
		}
	}
}
