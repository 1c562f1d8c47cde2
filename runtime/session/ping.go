package session

import "github.com/hyroute/hyroute/internal/congestion"

// While a relay is silent and another path is in use too, it gets up to fastPings PINGs, fastPing ms apart. Only an
// answer shows which path works.
const (
	fastPing  = 200
	fastPings = 16
)

const shortPings = 2 // see transmitPing

// ping is a PING that was not answered yet.
type ping struct {
	nonce     uint32
	at        uint64
	large     bool
	sentBytes uint64 // flight.sentBytes when the PING was sent
	ahead     int    // bytes in flight before the PING, if it was sent to time them; otherwise 0
	since     uint64 // flight.since
}

// pingDue returns when the next PING is due, or 0 if none is needed.
func (pt *path) pingDue(v *env) uint64 {
	if pt.relay != nil {
		return pt.relayPingDue(v)
	}
	if pt.state != unvalidated && !pt.pingWanted && !pt.peer.hasTraffic(v) {
		return 0
	}
	if pt.allAnswered() && pt.flight.awaitsRoom(v) {
		return v.now
	}
	return max(pt.nextPing, v.now)
}

// ping sends a PING on a data channel if one is due. A channel that is not good gets large PINGs once a small one was
// answered, until a large one is answered too. A new channel gets a small and a large PING together.
func (pt *path) ping(v *env) {
	due := pt.pingDue(v)
	if due == 0 || due > v.now {
		return
	}
	begins := pt.state == unvalidated && !pt.measured && pt.unanswered == 0
	large := pt.state != good && pt.smallOK && !pt.largeOK
	if large && v.now < pt.nextLarge {
		pt.skipPing(v)
		return
	}
	pt.sendPing(v, large)
	if begins {
		pt.sendPing(v, true)
	}
}

// skipPing counts a large PING as unanswered without sending it. On a link that is too slow to answer one in time, one
// in each interval would leave no room for the relay's traffic.
func (pt *path) skipPing(v *env) {
	pt.nextPing = v.now + v.numbers.Ping
	pt.pingWanted = false
	if pt.unanswered == 0 {
		pt.silentSince = v.now
	}
	pt.unanswered++
}

// largeInFlight reports whether a large PING is unanswered.
func (pt *path) largeInFlight() bool {
	for _, p := range pt.pings {
		if p.large {
			return true
		}
	}
	return false
}

func (pt *path) sendPing(v *env, large bool) {
	nonce := pt.newPing(v, large)
	pad := 0
	if large {
		pad = v.numbers.Probe
	}
	if large && pt.state != inDoubt && !pt.flight.fast {
		pt.nextLarge = v.now + v.numbers.Ping<<min(2*pt.largeTries, 6)
		pt.largeTries++
	}
	pt.transmitPing(v, nonce, pad)
}

// transmitPing sends a PING in the peer's first session. That may be an idle one which the peer has lost while it
// answers in others. The peer then drops short frames, so after shortPings without an answer the PING has a hello.
func (pt *path) transmitPing(v *env, nonce uint32, pad int) {
	sessions := pt.peer.sessions
	hello := len(sessions) > 1 && pt.unanswered > shortPings
	sessions[0].transmitBare(v, pt, bareFrame{ping: nonce, pad: pad, hello: hello})
}

// timeByPing measures the path's delay with a PING after each eighth of the in-flight limit. It is for chunks that are
// sent on two paths, whose acknowledgement does not say which path delivered them.
func (pt *path) timeByPing(v *env) {
	f := &pt.flight
	last := len(pt.pings) - 1
	covered := f.clearedBytes
	if last >= 0 && pt.pings[last].ahead > 0 {
		covered = max(covered, pt.pings[last].sentBytes)
	}
	if int(f.sentBytes-covered) >= f.limit(v)/8 && len(pt.pings) < fastPings {
		pt.sendTimingPing(v)
	}
}

// isTimed reports whether the last unanswered PING times the bytes in flight.
func (pt *path) isTimed() bool { return len(pt.pings) > 0 && pt.pings[len(pt.pings)-1].ahead > 0 }

// sendTimingPing sends a PING whose answer times the bytes in flight.
func (pt *path) sendTimingPing(v *env) {
	ahead := pt.flight.inFlight()
	pt.sendPing(v, false)
	pt.pings[len(pt.pings)-1].ahead = ahead
}

// timedByPing treats the answer to a PING from sendTimingPing as an acknowledgement of the data sent before it.
func (pt *path) timedByPing(v *env, p ping) {
	needed := pt.flight.applySample(v, congestion.Sample{At: p.at, Since: p.since, Bytes: p.ahead}, pt.relay != nil)
	for _, s := range pt.peer.active() {
		if s.tx.bulk.until != 0 && s.tx.use.has(pt) {
			s.demandSendWindow(v, needed)
		}
	}
	pt.flight.bound(v, pt.peer)
}

// newPing records a PING on this path and returns its nonce. The caller sends the frame.
func (pt *path) newPing(v *env, large bool) (nonce uint32) {
	if pt.relay != nil && len(pt.pings) >= pt.maxRelayPings() {
		pt.pings = pt.pings[1:]
	}
	if pt.allAnswered() && v.now > pt.leaseStart+v.numbers.Ping {
		pt.leaseStart = v.now - v.numbers.Ping // after a pause, allow as long for the answer as in steady traffic
	}
	pt.nextPing = v.now + v.numbers.Ping
	pt.pingWanted = false
	p := ping{nonce: v.random.Nonce(), at: v.now, large: large, sentBytes: pt.flight.sentBytes, since: pt.flight.since}
	pt.pings = append(pt.pings, p)
	if pt.unanswered == 0 {
		pt.silentSince = v.now
	}
	pt.unanswered++
	return p.nonce
}

// maxRelayPings returns how many unanswered PINGs a relay remembers. It covers one round of the sessions' timeouts,
// each of which sends a PING, because the answer to a forgotten PING is ignored.
func (pt *path) maxRelayPings() int {
	const periodicPings = 8
	return fastPings + periodicPings + len(pt.peer.sessions)
}

// pingRelay sends a PING on a relay if one is due. If the peer has another relay, PINGs check this one's health, as on
// a data channel.
func (pt *path) pingRelay(v *env) {
	// The allowance is ignored here. Otherwise every peer with an overdue PING would be visited again in each step.
	if due := pt.relayPingDue(v); due == 0 || due > v.now {
		return
	}
	if pt.flight.stuck(v) && !pt.isTimed() { // repeated chunks give no samples, so the limit could not grow
		pt.sendTimingPing(v)
	} else {
		pt.sendPing(v, false)
	}
}

// relayPingDue returns when the next PING on a relay is due, or 0 if none is needed.
func (pt *path) relayPingDue(v *env) uint64 {
	if !pt.open() || pt.relay.blocked || len(pt.peer.sessions) == 0 { // a PING needs a session's frame
		return 0
	}
	doubted := pt.state != good || pt.peer.chooseRelay(v).state != good
	wanted := pt.healthChecked() && (pt.expectsAnswers(v) || doubted && pt.peer.hasTraffic(v))
	pause := v.numbers.Ping
	for _, s := range pt.peer.active() {
		// No PING is needed before the peer has answered: the answer to the first frame measures the first round trip.
		if !s.handshake.knows || !s.tx.use.has(pt) {
			continue
		}
		// A peer of an earlier release sends its acknowledgements on the dead channel, but answers a PING on the path
		// that brought the PING.
		hedged := s.tx.use.hedged() && (s.unseen() || s.tx.awaitsDone())
		if !hedged && (s.tx.use[0] != pt || !s.tx.awaitsAck()) {
			continue
		}
		if s.tx.use.usesLoneRelay() && !pt.pingMakesRoom(v) {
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
	due := pt.checkAt
	if wanted {
		early := min(v.numbers.Ping-pause, pt.nextPing)
		due = earlier(due, max(pt.nextPing-early, v.now, pt.pausedUntil))
	}
	return due
}

// pingMakesRoom reports whether the path's limit is full, and no PING is on its way whose answer would make room. Only
// then does a lone relay get a periodic PING. It has no rival whose health would matter, acknowledgements measure its
// round trip, and the retransmission timeout asks about a loss. Further PINGs would only add to an overload.
func (pt *path) pingMakesRoom(v *env) bool {
	last := len(pt.pings) - 1
	onItsWay := last >= 0 && pt.pings[last].sentBytes >= pt.flight.clearedBytes
	return pt.flight.full(v) && !onItsWay
}

// mayHaveLostNotice reports whether a lone relay that used to answer promptly has left both chunks and a PING
// unanswered. A server gets every notice of its node.
func (pt *path) mayHaveLostNotice(v *env) bool {
	if pt.relay == nil || pt.relay.inProcess || pt.srtt > v.numbers.MinRTO || len(pt.pings) == 0 {
		return false
	}
	for _, s := range pt.peer.active() {
		if s.unseen() && s.tx.use[0] == pt && s.tx.use.usesLoneRelay() {
			return true
		}
	}
	return false
}

// receivePong processes the answer to a PING, and returns that PING. It ignores the answer unless the PING is in this
// path's list.
func (pt *path) receivePong(v *env, nonce uint32) (answered ping, known bool) {
	for i, p := range pt.pings {
		if p.nonce != nonce {
			continue
		}
		if pt.relay != nil {
			if i > 0 && pt.pings[i-1].sentBytes >= pt.returned {
				pt.recoverLoss(v)
			}
			pt.pings = pt.pings[i+1:]
		} else {
			pt.pings = append(pt.pings[:i:i], pt.pings[i+1:]...)
		}
		pt.answered(v, p)
		return p, true
	}
	return ping{}, false
}

// recoverLoss resends the unseen chunks after an answer that skipped earlier PINGs. A relay keeps order, so it must
// have lost those PINGs and the frames around them. That happens when the peer replaces a dead socket.
func (pt *path) recoverLoss(v *env) {
	pt.flight.loseAll()
	for _, s := range pt.peer.sessions {
		s.tx.lostBy(v, pt)
	}
}

// addRoundTrip adds a sample, in ms, to the path's smoothed round trip.
func (pt *path) addRoundTrip(took uint64) {
	if pt.measured {
		took = (3*pt.srtt + took) / 4
	}
	pt.srtt = took
	pt.measured = true
}

// answered updates the path's round trip, lease and state from the answer to PING p.
func (pt *path) answered(v *env, p ping) {
	took := v.now - p.at
	pt.addRoundTrip(took)
	pt.leaseStart = max(pt.leaseStart, p.at)
	pt.flight.confirmBytes(v, p.sentBytes, p.at)
	if p.ahead > 0 {
		pt.timedByPing(v, p)
	} else {
		pt.flight.Timed(took)
	}
	if r := pt.peer.race; r != nil {
		r.sharing.answered(v, pt, p)
	}
	pt.absent = false
	if pt.relay != nil {
		pt.relayAnswered(v, p.at)
	}
	if took > v.numbers.Lease {
		return
	}
	pt.unanswered = 0
	pt.silentSince = 0
	pt.streak++
	if p.at >= pt.hedge.since {
		pt.hedge.since = 0
	}
	if p.large {
		pt.flight.probed(v, took)
		pt.largeOK = true
		pt.largeTries = 0
		pt.nextLarge = 0
	} else {
		pt.smallOK = true
	}
	switch pt.state {
	case unvalidated:
		if pt.largeInFlight() {
			pt.unanswered = 1
			pt.silentSince = v.now
		} else if !pt.largeOK {
			pt.nextPing = 0 // send a large PING at once
		}
	case inDoubt:
		if p.at >= pt.doubtSince && pt.largeOK && pt.relay == nil {
			pt.becomeGood(v, "confirmed")
		}
	}
}
