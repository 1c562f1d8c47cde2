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
