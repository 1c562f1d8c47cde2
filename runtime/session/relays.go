package session

// A peer may be reachable through several nodes: that of its own domain, and any other that both runtimes are connected
// to. Only one relay carries chunks at a time, because all of them may share one slow line. The peer's own node is
// preferred. While that is in doubt the others get PINGs, and the first to answer takes over. A peer's only relay is not
// health-checked, because there is no alternative.

// relayBy returns the path to the peer through relay r, creating it if necessary.
func (p *peer) relayBy(v *env, r *relay) *path {
	if pt := p.findRelay(r.stub); pt != nil {
		return pt
	}
	pt := new(path)
	pt.initRelay(p, r)
	for _, other := range p.relays {
		other.leaseStart = max(other.leaseStart, v.now) // health checks start with the second relay, so renew the lease
	}
	pt.leaseStart = v.now
	p.relays = append(p.relays, pt)
	return pt
}

// initRelay makes pt a new path to peer p through relay r.
func (pt *path) initRelay(p *peer, r *relay) {
	*pt = path{peer: p, relay: r, state: good, turn: turn{path: pt, id: p.id}}
}

// findRelay returns the path to the peer through that node stub, or nil.
func (p *peer) findRelay(stub uint64) *path {
	for _, pt := range p.relays {
		if pt.relay.stub == stub {
			return pt
		}
	}
	return nil
}

func (p *peer) liveRelays() int {
	n := 0
	for _, pt := range p.relays {
		if pt.open() {
			n++
		}
	}
	return n
}

// chooseRelay returns the first relay that works, or else the first that is open, or else the first.
func (p *peer) chooseRelay(v *env) *path {
	var fallback *path
	for _, pt := range p.relays {
		if pt.open() && pt.state != heldDown && v.now >= pt.pausedUntil {
			return pt
		}
		if fallback == nil || pt.open() && !fallback.open() {
			fallback = pt
		}
	}
	return fallback
}

// relayAnswered makes a relay good that has answered a PING, if the relay in use has been silent since before that PING
// was sent.
func (pt *path) relayAnswered(v *env, sent uint64) {
	used := pt.peer.chooseRelay(v)
	if used.state == good || sent < used.doubtSince || used != pt && used.flight.movedAt > used.doubtSince {
		return
	}
	if used != pt {
		used.holdDown(v)
	}
	pt.state = good
	pt.leaseStart = v.now
}

// healthChecked reports whether the path is health-checked: a data channel always, a relay only if another one is open
// too.
func (pt *path) healthChecked() bool { return pt.relay == nil || pt.open() && pt.peer.liveRelays() > 1 }

// usesLoneRelay reports whether the session uses only a relay, and no other relay could take over.
func (l *pathList) usesLoneRelay() bool {
	return l[0] != nil && l[1] == nil && !l[0].healthChecked()
}

// expectsAnswers reports whether PINGs should be answered on the path: there is traffic and, for a relay, a session
// uses it.
func (pt *path) expectsAnswers(v *env) bool {
	if !pt.peer.hasTraffic(v) {
		return false
	}
	if pt.relay == nil {
		return true
	}
	for _, s := range pt.peer.sessions {
		if s.tx.use.has(pt) {
			return true
		}
	}
	return false
}

// markAbsent records that this relay's node has reported the peer absent. The peer counts as absent once all open
// relays have done so.
func (pt *path) markAbsent(v *env) {
	pt.absent = true
	if pt.healthChecked() {
		pt.holdDown(v)
	}
	for _, other := range pt.peer.relays {
		if other.open() && !other.absent {
			return
		}
	}
	pt.peer.absent = true
	pt.peer.leftNode = true
	for _, s := range pt.peer.sessions {
		s.suspectRestart()
	}
}

// resend repeats at once the chunks and acknowledgements that were lost because an encryption key was missing.
func (pt *path) resend(v *env) {
	pt.pings = nil
	pt.pausedUntil = 0
	pt.unanswered = 0
	pt.silentSince = 0
	pt.encrypted = false
	pt.flight.loseAll()
	pt.returned = pt.flight.sentBytes
	for _, s := range pt.peer.sessions {
		s.tx.lostBy(v, pt)
		if s.handshake.pinc != 0 {
			s.in.ack.dueBy(v.now)
		}
	}
}

// forbidden notes that a relay may not be used to reach the peer. Sessions without another path give up their
// messages. The relay is tried again after a pause, because the node's rules or the peer may change.
func (pt *path) forbidden(v *env, outcome Outcome) {
	pt.encrypted = pt.encrypted && outcome != NotEncrypted
	pt.flight.loseAll()
	pt.returned = pt.flight.sentBytes
	if pt.pausedUntil <= v.now {
		pt.pausedUntil = v.now + v.numbers.MinRTO
	}
	for _, s := range pt.peer.sessions {
		s.tx.rewind(pt)
		s.out.probe.mayBeLost(v)
		// Once the node has returned all frames of a new stream, its messages are certainly not delivered.
		moreToCome := !s.handshake.knows && s.out.probe.frames > 0 && s.tx.rto == 0
		if (s.out.queue.len() > 0 || s.out.base+1 < s.out.next) && !moreToCome && !s.peer.hasPath(v, s.key.Set) {
			s.abandon(v, outcome)
		}
	}
}

// hasPath reports whether a data channel, or a relay that is not paused, may carry a session of that set.
func (p *peer) hasPath(v *env, set CarrierSet) bool {
	for _, pt := range p.relays {
		if set&Relay != 0 && pt.open() && v.now >= pt.pausedUntil {
			return true
		}
	}
	for _, pt := range p.channels {
		if set&Direct != 0 && pt.state != heldDown {
			return true
		}
	}
	return false
}
