package session

// While a relay is silent, it gets up to fastPings PINGs, fastPing ms apart. The peer may be replacing its socket, and
// only an answer shows that it is back.
const (
	fastPing  = 200
	fastPings = 16
)

// ping is a PING that was not answered yet.
type ping struct {
	nonce uint32
	at    uint64
	large bool
	given uint64 // flight.given when the PING was sent
	ahead int    // bytes in flight before the PING, if it was sent to time them; otherwise 0
}

// pingDue returns when the next PING is due, or 0 if none is needed.
func (c *carrier) pingDue(t *Table) uint64 {
	if c.relay != nil {
		return c.relayPingDue(t)
	}
	if c.state != fresh && !c.asked && !c.peer.traffic(t) {
		return 0
	}
	return max(c.nextPing, t.now)
}

// ping sends a PING on a data channel if one is due. A channel that is not good gets large PINGs once a small one was
// answered, until a large one is answered too. A new channel gets a small and a large PING together.
func (c *carrier) ping(t *Table) {
	due := c.pingDue(t)
	if due == 0 || due > t.now {
		return
	}
	begins := c.state == fresh && !c.measured && c.unanswered == 0
	c.sendPing(t, c.state != good && c.smallOK && !c.largeOK)
	if begins {
		c.sendPing(t, true)
	}
}

// largeOnWay reports whether a large PING is unanswered.
func (c *carrier) largeOnWay() bool {
	for _, p := range c.pings {
		if p.large {
			return true
		}
	}
	return false
}

func (c *carrier) sendPing(t *Table, large bool) {
	nonce := c.newPing(t, large)
	pad := 0
	if large {
		pad = t.numbers.Probe
	}
	c.peer.sessions[0].transmitBare(t, c, nonce, 0, pad)
}

// timeByPing sends a PING after each eighth of the in-flight limit, to measure the path. An acknowledgement cannot time
// a chunk that was sent on two paths, because it does not say which one delivered.
func (c *carrier) timeByPing(t *Table) {
	f := &c.flight
	last := len(c.pings) - 1
	covered := f.through
	if last >= 0 && c.pings[last].ahead > 0 {
		covered = max(covered, c.pings[last].given)
	}
	if int(f.given-covered) >= f.most(t)/8 && len(c.pings) < fastPings {
		ahead := f.onTheWay()
		c.sendPing(t, false)
		c.pings[last+1].ahead = ahead
	}
}

// timedByPing treats the answer to a PING from timeByPing as an acknowledgement of the bulk data sent before it.
func (c *carrier) timedByPing(t *Table, p ping) {
	needed := c.flight.timed(t, mark{given: p.given, at: p.at, ahead: p.ahead}, c.relay != nil)
	for _, s := range c.peer.sessions {
		if s.bulk.until != 0 && s.use.has(c) {
			s.needs(t, needed)
		}
	}
	c.flight.limit = min(c.flight.limit, c.flight.highest(t, c.peer))
}

// newPing records a PING on this path and returns its nonce. The caller sends the frame.
func (c *carrier) newPing(t *Table, large bool) (nonce uint32) {
	if c.relay != nil && len(c.pings) >= fastPings+8 {
		c.pings = c.pings[1:]
	}
	if c.allAnswered() && t.now > c.trusted+t.numbers.Ping {
		c.trusted = t.now - t.numbers.Ping // after a pause, allow as long for the answer as in steady traffic
	}
	c.nextPing = t.now + t.numbers.Ping
	c.asked = false
	p := ping{nonce: t.random.Nonce(), at: t.now, large: large, given: c.flight.given}
	c.pings = append(c.pings, p)
	if c.unanswered == 0 {
		c.silentSince = t.now
	}
	c.unanswered++
	return p.nonce
}

// pingRelay sends a PING on a relay if one is due. PINGs measure the round trip while the relay is preferred and chunks
// are unseen. If the peer has another relay, they also check this one's health, as on a data channel.
func (c *carrier) pingRelay(t *Table) {
	// The allowance is ignored here. Otherwise every peer with an overdue PING would be visited again in each step.
	if due := c.relayPingDue(t); due == 0 || due > t.now {
		return
	}
	c.sendPing(t, false)
}

func (c *carrier) relayPingDue(t *Table) uint64 {
	if !c.open() || c.relay.blocked || len(c.peer.sessions) == 0 { // a PING needs a session's frame
		return 0
	}
	wanted := c.judged() && (c.expected(t) || c.state != good && c.peer.traffic(t))
	pause := t.numbers.Ping
	for _, s := range c.peer.sessions {
		// No PING is needed before the peer has answered: the answer to the first frame measures the first round trip.
		if !s.knows || !s.use.has(c) {
			continue
		}
		// A peer of an earlier release acknowledges on its dead channel, but answers a PING on the path that brought
		// it.
		hedged := s.hedged() && (s.unseen() || s.undone())
		if !hedged && (s.use[0] != c || !s.awaitsAck()) {
			continue
		}
		wanted = true
		switch {
		case c.unanswered == 0 && (hedged || c.flight.stuck(t)):
			pause = min(pause, t.numbers.AckDelay)
		case s.rto != 0 && c.unanswered < fastPings:
			pause = min(pause, fastPing)
		}
	}
	due := c.checkAt
	if wanted {
		early := min(t.numbers.Ping-pause, c.nextPing)
		due = earlier(due, max(c.nextPing-early, t.now, c.pausedUntil))
	}
	return due
}

// ponged processes the answer to a PING. It ignores the answer unless that PING is in this path's list.
func (c *carrier) ponged(t *Table, nonce uint32) {
	for i, p := range c.pings {
		if p.nonce != nonce {
			continue
		}
		if c.relay != nil && i > 0 {
			if c.pings[i-1].given >= c.returned {
				c.recoverLoss(t)
			}
			c.pings = c.pings[i+1:]
		} else {
			c.pings = append(c.pings[:i:i], c.pings[i+1:]...)
		}
		c.answered(t, p)
		return
	}
}

// recoverLoss resends the unseen chunks after an answer that skipped earlier PINGs. A relay keeps order, so it must
// have lost those PINGs and the frames around them. That happens when the peer replaces a dead socket.
func (c *carrier) recoverLoss(t *Table) {
	c.flight.lost()
	for _, s := range c.peer.sessions {
		s.lostBy(t, c)
	}
}

func (c *carrier) answered(t *Table, p ping) {
	took := t.now - p.at
	if !c.measured {
		c.srtt = took
		c.measured = true
	} else {
		c.srtt = (3*c.srtt + took) / 4
	}
	c.trusted = max(c.trusted, p.at)
	if p.ahead > 0 {
		c.timedByPing(t, p)
	} else {
		c.flight.answered(t, c.peer, p.given, p.at)
	}
	if r := c.peer.race; r != nil {
		r.sharing.answered(t, c, p)
	}
	c.absent = false
	if took > t.numbers.Lease {
		return
	}
	c.unanswered = 0
	c.silentSince = 0
	c.streak++
	if p.at >= c.hedge.since {
		c.hedge.since = 0
	}
	if p.large {
		c.largeOK = true
	} else {
		c.smallOK = true
	}
	switch c.state {
	case fresh:
		if c.largeOnWay() {
			c.unanswered = 1
			c.silentSince = t.now
		} else if !c.largeOK {
			c.nextPing = 0 // send a large PING at once
		}
	case doubt:
		if p.at >= c.doubtSince && (c.largeOK || c.relay != nil) {
			c.becomeGood(t, "confirmed")
		}
	}
}
