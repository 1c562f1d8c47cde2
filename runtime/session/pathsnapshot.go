package session

import "github.com/hyroute/hyroute/runtime/snapshot"

func (pt *path) snapshot(c *snapshot.Codec) {
	state := uint8(pt.state)
	c.Byte(&state)
	pt.state = pathState(state)
	for _, v := range []*uint64{
		&pt.stub, &pt.stepLimit.step, &pt.pausedUntil, &pt.nextPing, &pt.streak, &pt.leaseStart, &pt.silentSince,
		&pt.doubtSince, &pt.heldSince,
		&pt.goodSince, &pt.srtt, &pt.failures.fails, &pt.failures.holdUntil, &pt.fullNotices,
	} {
		c.Uint64(v)
	}
	c.Int(&pt.stepLimit.bytes)
	c.Int(&pt.stepLimit.perStep)
	pt.flight.snapshot(c)
	if c.Since(11) {
		pt.hedge.snapshot(c)
		c.Uint64(&pt.returned)
		c.Uint64(&pt.checkAt)
		c.Bool(&pt.encrypted)
	}
	if c.Since(15) {
		c.Uint64(&pt.largeTries)
		c.Uint64(&pt.nextLarge)
	}
	if c.Since(17) {
		pt.waiting.snapshot(c)
	}
	c.Int(&pt.unanswered)
	for _, v := range []*bool{&pt.blocked, &pt.smallOK, &pt.largeOK, &pt.failuresCleared, &pt.measured, &pt.pingWanted,
		&pt.absent} {
		c.Bool(v)
	}
	snapshot.Slice(c, &pt.pings, func(p *ping) {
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

// snapshotRelayed is snapshot for a path through a relay.
func (pt *path) snapshotRelayed(c *snapshot.Codec, relays *relayList) {
	stub := pt.relay.stub
	c.Uint64(&stub)
	pt.snapshot(c)
	if c.Reading() {
		r := relays.find(stub)
		if r == nil {
			c.Fail(errReference)
			return
		}
		pt.relay = r
	}
	if c.Since(17) {
		pt.relay.waiting.snapshotTurn(c, &pt.turn)
	}
}

// skipTurnCount reads past a counter of a format without schedulers. compat(0.7.0)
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

// snapshotWaiting writes or reads the peers that wait for relay r, in a format without schedulers. compat(0.7.0)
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
		if pt := p.findRelay(r.stub); pt != nil && pt.relay == r {
			pt.awaitRelay()
		} else {
			c.Fail(errReference)
		}
	}
}
