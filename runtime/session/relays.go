package session

// A peer may be reachable through several nodes: that of its own domain, and any other that both runtimes are connected
// to. Only one relay carries chunks at a time, because all of them may share one slow line. The peer's own node is
// preferred. While that is in doubt the others get PINGs, and the first to answer takes over. A peer's only relay is not
// health-checked, because there is no alternative.

// relayBy returns the path to the peer through a relay's socket, creating it if necessary.
func (p *peer) relayBy(v *env, socket *relay) *relayPath {
	if r := p.findRelay(socket.stub); r != nil {
		return r
	}
	r := new(relayPath)
	r.init(p, socket)
	p.relays = append(p.relays, r)
	p.sessionChanges.MarkAll() // sessions store the positions of their paths
	for _, each := range p.relays {
		each.renewLease(v) // health checks start with the second relay
	}
	return r
}

// findRelay returns the path to the peer through that node stub, or nil.
func (p *peer) findRelay(stub uint64) *relayPath {
	for _, r := range p.relays {
		if r.socket.stub == stub {
			return r
		}
	}
	return nil
}

func (p *peer) liveRelays() int {
	n := 0
	for _, r := range p.relays {
		if r.path.open() {
			n++
		}
	}
	return n
}

// chooseRelay returns the first relay that works, or else the first that is open, or else the first.
func (p *peer) chooseRelay(v *env) *path {
	var fallback *path
	for _, r := range p.relays {
		if r.path.open() && r.path.state != heldDown && v.now >= r.pausedUntil {
			return &r.path
		}
		if fallback == nil || r.path.open() && !fallback.open() {
			fallback = &r.path
		}
	}
	return fallback
}

// healthChecked reports whether the path is health-checked: a data channel always, a relay only if another one is open
// too.
func (pt *path) healthChecked() bool {
	return pt.channel != nil || pt.open() && pt.peer.liveRelays() > 1
}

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
	if pt.channel != nil {
		return true
	}
	for _, s := range pt.peer.sessions {
		if s.tx.use.has(pt) {
			return true
		}
	}
	return false
}

// hasPath reports whether a data channel, or a relay that is not paused, may carry a session of that set.
func (p *peer) hasPath(v *env, set CarrierSet) bool {
	for _, r := range p.relays {
		if set&Relay != 0 && r.path.open() && v.now >= r.pausedUntil {
			return true
		}
	}
	for _, c := range p.channels {
		if set&Direct != 0 && c.path.state != heldDown {
			return true
		}
	}
	return false
}
