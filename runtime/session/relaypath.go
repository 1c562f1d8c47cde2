package session

// A relayPath leads to one peer through a node. It needs no large PING, because the node reports oversized frames. The
// node's NOTICEs pause it (notice.go).
type relayPath struct {
	path path

	socket      *relay // shared by all peers behind the node
	turn        turn   // the path's place in socket.waiting
	pausedUntil uint64 // no chunks are sent before this time, as after a NOTICE
	failures    failureHistory
	fullNotices uint64 // NOTICEs of a full queue since seen last advanced
	checkAt     uint64 // when to PING so that a new socket names the peer; 0: not needed
	returned    uint64 // flight.sentBytes at the last NOTICE, after which all unseen chunks were resent
	encrypted   bool   // the host encrypts the frames to the peer
	absent      bool   // the node has reported the peer absent
}

// init makes r a new path to peer p through a relay's socket.
func (r *relayPath) init(p *peer, socket *relay) {
	*r = relayPath{socket: socket, turn: turn{path: &r.path, id: p.id}}
	r.path.peer = p
	r.path.relay = r
	r.path.state = good
}

// reopened starts the path anew on a new socket, and sends the unseen chunks again.
func (r *relayPath) reopened(v *env) {
	pt := &r.path
	r.pausedUntil = 0
	r.absent = false
	r.encrypted = false
	pt.forgetPings(0, len(pt.pings))
	pt.state = good
	pt.leaseStart = v.now
	pt.unanswered = 0
	pt.silentSince = 0
	pt.flight.restart()
	for _, s := range pt.peer.sessions {
		s.tx.lostBy(v, pt)
		if best := pt.peer.choose(v, s.key.Set)[0]; best != nil && best.relay != nil {
			s.suspectRestart() // without a socket, the node could not report that the peer left
		}
	}
}

// scheduleCheck asks for a PING at that time, unless another frame names the peer before.
func (r *relayPath) scheduleCheck(at uint64) {
	r.checkAt = max(at, 1) // 0 would mean that no PING is needed
}

// namePeer returns the peer's handle for a frame that is about to leave. That frame makes a check needless.
func (r *relayPath) namePeer(v *env) (handle uint64) {
	r.checkAt = 0
	return r.socket.handle(v, r.path.peer.url)
}

func (r *relayPath) renewLease(v *env) { r.path.leaseStart = max(r.path.leaseStart, v.now) }

// forgetBaseDelay makes the path measure its shortest round trip again.
func (r *relayPath) forgetBaseDelay() { r.path.flight.Base = 0 }

// updateState updates the relay's state from its PINGs and timers (session.md 4.1).
func (r *relayPath) updateState(v *env) {
	pt := &r.path
	if !pt.healthChecked() {
		pt.state = good
		return
	}
	if pt.state != heldDown && pt.flight.movedAt > max(pt.leaseStart, pt.doubtSince) {
		pt.leaseStart = pt.flight.movedAt // a relay that moves chunks works, however long its PINGs take
		pt.state = good
	}
	switch pt.state {
	case good:
		pt.checkGood(v)
	case unvalidated, heldDown:
		if pt.valid(v) {
			pt.becomeGood(v, "validated")
		}
	}
}

// wake returns when the relay next needs updateState or a PING, or its pause ends, or 0 for never.
func (r *relayPath) wake(v *env) uint64 {
	at := r.pingDue(v)
	if r.path.healthChecked() {
		at = earlier(at, r.path.wake(v))
	}
	if r.pausedUntil > v.now && r.path.open() {
		at = earlier(at, r.pausedUntil)
	}
	return at
}

// maxPings returns how many unanswered PINGs a relay remembers. It covers one round of the sessions' timeouts,
// each of which sends a PING, because the answer to a forgotten PING is ignored.
func (r *relayPath) maxPings() int {
	const periodicPings = 8
	return fastPings + periodicPings + len(r.path.peer.sessions)
}

// ping sends a PING if one is due. If the peer has another relay, PINGs check this one's health, as on a data channel.
func (r *relayPath) ping(v *env) {
	// The allowance is ignored here. Otherwise every peer with an overdue PING would be visited again in each step.
	if due := r.pingDue(v); due == 0 || due > v.now {
		return
	}
	if r.path.flight.stuck(v) && !r.path.isTimed() { // repeated chunks give no samples, so the limit could not grow
		r.path.sendTimingPing(v)
	} else {
		r.path.sendSmallPing(v)
	}
}

// pingDue returns when the next PING on a relay is due, or 0 if none is needed.
func (r *relayPath) pingDue(v *env) uint64 {
	pt := &r.path
	if !pt.open() || r.socket.blocked || len(pt.peer.sessions) == 0 { // a PING needs a session's frame
		return 0
	}
	wanted := pt.healthChecked() && r.healthMatters(v)
	pause := v.numbers.Ping
	for _, s := range pt.peer.active() {
		// The answer to a session's first frame makes a PING needless, unless that frame has to wait for room.
		awaitsFirstAnswer := !s.handshake.knows && !(pt.measured && r.pingMakesRoom(v))
		if awaitsFirstAnswer || !s.tx.use.has(pt) {
			continue
		}
		// The peer's acknowledgements may be lost with the channel, but it answers a PING on the path that brought it.
		hedged := s.tx.use.hedged() && (s.unseen() || s.tx.awaitsDone())
		if !hedged && (s.tx.use[0] != pt || !s.tx.awaitsAck()) {
			continue
		}
		if s.tx.use.usesLoneRelay() && !r.pingMakesRoom(v) {
			continue
		}
		wanted = true
		switch {
		case pt.unanswered == 0 && pt.flight.awaitsRoom(v):
			pause = 0 // the answer is an acknowledgement without the usual delay
		case pt.unanswered == 0 && (hedged || pt.flight.stuck(v)):
			pause = min(pause, v.numbers.AckDelay)
		case s.tx.rto != 0 && pt.unanswered < fastPings && !s.tx.use.usesLoneRelay():
			pause = min(pause, max(fastPing, pt.srtt/2))
		}
	}
	due := r.checkAt
	if wanted {
		early := min(v.numbers.Ping-pause, pt.nextPing)
		due = earlier(due, max(pt.nextPing-early, v.now, r.pausedUntil))
	}
	return due
}

// healthMatters reports whether there is traffic that this relay carries, or may have to take over.
func (r *relayPath) healthMatters(v *env) bool {
	pt := &r.path
	doubted := pt.state != good || pt.peer.chooseRelay(v).state != good
	return pt.expectsAnswers(v) || doubted && pt.peer.hasTraffic(v)
}

// pingMakesRoom reports whether the path's limit is full, and no PING is on its way whose answer would make room. Only
// then does a lone relay get a periodic PING. It has no rival whose health would matter, acknowledgements measure its
// round trip, and the retransmission timeout asks about a loss. Further PINGs would only add to an overload.
func (r *relayPath) pingMakesRoom(v *env) bool {
	last := len(r.path.pings) - 1
	onItsWay := last >= 0 && r.path.pings[last].sentBytes >= r.path.flight.clearedBytes
	return r.path.flight.full(v) && !onItsWay
}

// mayHaveLostNotice reports whether a lone relay that used to answer promptly has left both chunks and a PING
// unanswered. A server gets every notice of its node.
func (r *relayPath) mayHaveLostNotice(v *env) bool {
	pt := &r.path
	if r.socket.inProcess || pt.srtt > v.numbers.MinRTO || len(pt.pings) == 0 {
		return false
	}
	for _, s := range pt.peer.active() {
		if s.unseen() && s.tx.use[0] == pt && s.tx.use.usesLoneRelay() {
			return true
		}
	}
	return false
}

// answered notes the answer to a PING. It makes the relay good if the relay in use has been silent since before that
// PING was sent.
func (r *relayPath) answered(v *env, sent uint64) {
	pt := &r.path
	r.absent = false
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

// recoverLoss resends the unseen chunks after an answer that skipped earlier PINGs. A relay keeps order, so it must
// have lost those PINGs and the frames around them. That happens when the peer replaces a dead socket.
func (r *relayPath) recoverLoss(v *env) {
	r.path.flight.loseAll()
	for _, s := range r.path.peer.allSessions() {
		s.tx.lostBy(v, &r.path)
	}
}
