package session

// A peer may be reachable through several nodes: that of its own domain, and any other that both runtimes are connected
// to. Each relay is a path with its own lease, under the same rules as data channels (session.md part 4). The peer's
// own node is preferred, and while it is in doubt another relay carries everything too. A peer's only relay is not
// health-checked, because there is no alternative.

// relayBy returns the path to the peer through that node stub, creating it if necessary.
func (p *peer) relayBy(t *Table, stub uint64) *carrier {
	if c := p.findRelay(stub); c != nil {
		return c
	}
	c := &carrier{peer: p, relay: t.relay(stub), state: good}
	for _, other := range p.relays {
		other.trusted = max(other.trusted, t.now) // health checks start with the second relay, so renew the lease
	}
	c.trusted = t.now
	p.relays = append(p.relays, c)
	return c
}

// findRelay returns the path to the peer through that node stub, or nil.
func (p *peer) findRelay(stub uint64) *carrier {
	for _, c := range p.relays {
		if c.relay.stub == stub {
			return c
		}
	}
	return nil
}

func (p *peer) liveRelays() int {
	n := 0
	for _, c := range p.relays {
		if c.open() {
			n++
		}
	}
	return n
}

// chooseRelays returns the relay to use, and a second one to use as well while either is not in good health.
func (p *peer) chooseRelays(t *Table) (first, second *carrier) {
	for _, c := range p.relays {
		if c.open() && c.state == good && t.now >= c.pausedUntil {
			first = c
			break
		}
	}
	for _, c := range p.relays {
		switch {
		case c == first || !c.open() || c.state == held && first != nil:
		case first == nil:
			first = c
		case second == nil && (c.state == doubt || first.state != good):
			second = c
		}
	}
	if first == nil && len(p.relays) > 0 {
		first = p.relays[0]
	}
	return first, second
}

// judged reports whether the path is health-checked: a data channel always, a relay only if another one is open too.
func (c *carrier) judged() bool { return c.relay == nil || c.open() && c.peer.liveRelays() > 1 }

// expected reports whether PINGs should be answered on the path: there is traffic and, for a relay, a session uses it.
func (c *carrier) expected(t *Table) bool {
	if !c.peer.traffic(t) {
		return false
	}
	if c.relay == nil {
		return true
	}
	for _, s := range c.peer.sessions {
		if s.use.has(c) {
			return true
		}
	}
	return false
}

// away records that this relay's node has reported the peer absent. The peer counts as absent once all open relays have
// done so.
func (c *carrier) away(t *Table) {
	c.absent = true
	if c.judged() {
		c.condemn(t)
	}
	for _, other := range c.peer.relays {
		if other.open() && !other.absent {
			return
		}
	}
	c.peer.absent = true
	for _, s := range c.peer.sessions {
		s.suspectRestart()
	}
}

// resend repeats at once the chunks and acknowledgements that were lost because an encryption key was missing.
func (c *carrier) resend(t *Table) {
	c.pings = nil
	c.pausedUntil = 0
	c.unanswered = 0
	c.silentSince = 0
	c.encrypted = false
	c.flight.lost()
	c.returned = c.flight.given
	for _, s := range c.peer.sessions {
		s.lostBy(t, c)
		if s.pinc != 0 {
			s.ackBy(t.now)
		}
	}
}

// forbidden notes that a relay may not be used to reach the peer. Sessions without another path give up their
// messages. The relay is tried again after a pause, because the node's rules or the peer may change.
func (c *carrier) forbidden(t *Table, outcome Outcome) {
	c.encrypted = c.encrypted && outcome != NotEncrypted
	c.flight.lost()
	c.returned = c.flight.given
	if c.pausedUntil <= t.now {
		c.pausedUntil = t.now + t.numbers.MinRTO
	}
	for _, s := range c.peer.sessions {
		s.rewind(c)
		// Once the node has returned all frames of a new stream, its messages are certainly not delivered.
		moreToCome := !s.knows && s.probe.frames > 0 && s.rto == 0
		if (s.queue.len() > 0 || s.base+1 < s.next) && !moreToCome && !s.hasPath(t) {
			s.abandon(t, outcome)
		}
	}
}

// hasPath reports whether a data channel, or a relay that is not paused, may carry the session.
func (s *Session) hasPath(t *Table) bool {
	for _, c := range s.peer.relays {
		if s.key.Set&Relay != 0 && c.open() && t.now >= c.pausedUntil {
			return true
		}
	}
	for _, c := range s.peer.channels {
		if s.key.Set&Direct != 0 && c.state != held {
			return true
		}
	}
	return false
}
