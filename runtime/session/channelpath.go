package session

// A channelPath is a data channel to a peer. It must pass a small and a large PING before it carries chunks, is held
// down when it falls silent, and hedges when an acknowledgement is late (hedge.go).
type channelPath struct {
	path path

	stub       uint64
	blocked    bool // the write buffer is full
	stepLimit  allowance
	hedge      hedge
	largeOK    bool   // a large PING was answered
	largeTries uint64 // large PINGs since one was answered in time
	nextLarge  uint64 // earliest time of the next one, on a channel that has never answered one soon
}

func newChannelPath(p *peer, stub uint64) *channelPath {
	c := &channelPath{stub: stub}
	c.path.peer = p
	c.path.channel = c
	return c
}

func (c *channelPath) setBlocked(v *env, blocked bool) {
	c.blocked = blocked
	if blocked {
		c.stepLimit.blocked(v, v.numbers.Frame)
	}
}

// updateState updates the channel's state from its PINGs and timers (session.md 4.1). It reports whether the channel is
// to be closed.
func (c *channelPath) updateState(v *env) (abandoned bool) {
	n := &v.numbers
	pt := &c.path
	for len(pt.pings) > 0 && v.now > pt.pings[0].at+n.Lease {
		pt.streak = 0 // an answer would be too old to prove anything
		pt.forgetPings(0, 1)
	}
	silent := pt.unanswered >= n.CondemnPings && v.now >= pt.silentSince+n.Condemn
	switch {
	case pt.state == good:
		pt.checkGood(v)
		c.checkLate(v)
	case pt.state == inDoubt:
		if silent && v.now >= pt.doubtSince+n.Condemn {
			pt.holdDown(v)
		}
	case c.largeOK && pt.valid(v):
		pt.becomeGood(v, "validated")
	case pt.state == heldDown && pt.peer.hasTraffic(v) && v.now >= max(pt.heldSince, pt.leaseStart)+n.Abandon:
		return true
	case silent:
		pt.holdDown(v)
	}
	return false
}

// doubted is called when the channel goes into doubt.
func (c *channelPath) doubted(why string) {
	c.hedge.since = 0
	if why == "timeout" {
		c.largeOK = false // small PINGs may pass where payload does not, so require a large one
	}
}

// failed is called when the channel is held down.
func (c *channelPath) failed(v *env) {
	c.largeOK = false
	if p := c.path.peer; p.decides(v) {
		v.act(&RestartChannel{Stub: c.stub, Peer: p.url})
	}
}

// wake returns when the channel next needs updateState or a PING, or 0 for never.
func (c *channelPath) wake(v *env) uint64 {
	n := &v.numbers
	pt := &c.path
	at := earlier(c.pingDue(v), pt.wake(v))
	switch pt.state {
	case good:
		late, _ := c.lateAt(v)
		at = earlier(at, late)
	case inDoubt:
		if pt.unanswered >= n.CondemnPings {
			at = earlier(at, max(pt.silentSince, pt.doubtSince)+n.Condemn)
		}
	case unvalidated, heldDown:
		if pt.unanswered >= n.CondemnPings {
			at = earlier(at, pt.silentSince+n.Condemn)
		}
		if pt.state == heldDown && pt.peer.hasTraffic(v) {
			at = earlier(at, max(pt.heldSince, pt.leaseStart)+n.Abandon)
		}
	}
	return at
}

// askNow makes a PING due at once, even if there is no traffic.
func (c *channelPath) askNow() {
	c.path.pingWanted = true
	c.path.nextPing = 0
}

// pingDue returns when the next PING is due, or 0 if none is needed.
func (c *channelPath) pingDue(v *env) uint64 {
	pt := &c.path
	if pt.state != unvalidated && !pt.pingWanted && !pt.peer.hasTraffic(v) {
		return 0
	}
	if pt.allAnswered() && pt.flight.awaitsRoom(v) {
		return v.now
	}
	return max(pt.nextPing, v.now)
}

// ping sends a PING if one is due. A channel that is not good gets large PINGs once a small one was answered, until a
// large one is answered too. A new channel gets a small and a large PING together.
func (c *channelPath) ping(v *env) {
	pt := &c.path
	due := c.pingDue(v)
	if due == 0 || due > v.now {
		return
	}
	begins := pt.state == unvalidated && !pt.measured && pt.unanswered == 0
	large := pt.state != good && pt.smallOK && !c.largeOK
	if large && v.now < c.nextLarge {
		c.skipPing(v)
		return
	}
	c.sendPing(v, large)
	if begins {
		c.sendPing(v, true)
	}
}

// skipPing counts a large PING as unanswered without sending it. On a link that is too slow to answer one in time, one
// in each interval would leave no room for the relay's traffic.
func (c *channelPath) skipPing(v *env) {
	pt := &c.path
	pt.nextPing = v.now + v.numbers.Ping
	pt.pingWanted = false
	if pt.unanswered == 0 {
		pt.silentSince = v.now
	}
	pt.unanswered++
}

func (c *channelPath) sendPing(v *env, large bool) {
	pt := &c.path
	nonce := pt.newPing(v, large)
	pad := 0
	if large {
		pad = v.numbers.Probe
	}
	if large && pt.state != inDoubt && !pt.flight.fast {
		c.nextLarge = v.now + v.numbers.Ping<<min(2*c.largeTries, 6)
		c.largeTries++
	}
	pt.transmitPing(v, nonce, pad)
}

// answeredInTime notes that PING p was answered within the lease.
func (c *channelPath) answeredInTime(v *env, p ping) {
	pt := &c.path
	if p.at >= c.hedge.since {
		c.hedge.since = 0
	}
	if p.large {
		pt.flight.probed(v, v.now-p.at)
		c.largeOK = true
		c.largeTries = 0
		c.nextLarge = 0
	}
	switch pt.state {
	case unvalidated:
		if pt.largeInFlight() {
			pt.unanswered = 1
			pt.silentSince = v.now
		} else if !c.largeOK {
			pt.nextPing = 0 // send a large PING at once
		}
	case inDoubt:
		if p.at >= pt.doubtSince && c.largeOK {
			pt.becomeGood(v, "confirmed")
		}
	}
}
