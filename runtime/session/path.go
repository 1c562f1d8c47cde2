package session

// pathState is this side's view of a path's health (session.md 4.1).
type pathState uint8

const (
	unvalidated pathState = iota // open, not yet validated
	good
	inDoubt  // the lease has ended or a timeout fired, so a relay carries a data channel's chunks as well
	heldDown // failed: gets PINGs but no chunks
)

// A path leads to one peer: a relay if the relay field is set, and otherwise a data channel.
type path struct {
	peer            *peer
	relay           *relay
	stub            uint64 // the data channel's stub; 0 for a relay
	state           pathState
	blocked         bool      // the data channel's write buffer is full
	waiting         scheduler // sessions that have chunks for the path
	turn            turn      // relay: the path's place in relay.waiting
	stepLimit       allowance // data channel only; a relay has one for all peers
	flight          flight
	hedge           hedge
	pausedUntil     uint64         // relay: no chunks are sent before this time, as after a NOTICE
	pings           []ping         // unanswered PINGs, oldest first
	nextPing        uint64         // earliest time of the next PING
	pingWanted      bool           // send one PING even if there is no traffic
	smallOK         bool           // a small PING was answered
	largeOK         bool           // a large PING was answered
	largeTries      uint64         // large PINGs since one was answered in time
	nextLarge       uint64         // earliest time of the next one, on a channel that has never answered one soon
	streak          uint64         // PINGs answered in a row
	leaseStart      uint64         // start of the lease: usually when the newest answered PING was sent
	unanswered      int            // PINGs since the last answer
	silentSince     uint64         // when the first of those PINGs was sent
	failures        failureHistory // relay only; data channels share peer.failureHistory
	fullNotices     uint64         // NOTICEs of a full queue since seen last advanced
	checkAt         uint64         // relay: when to PING so that a new socket names the peer; 0: not needed
	returned        uint64         // flight.sentBytes at the last NOTICE, after which all unseen chunks were resent
	encrypted       bool           // relay: the host encrypts the frames to the peer
	absent          bool           // relay: the node has reported the peer absent
	doubtSince      uint64
	heldSince       uint64
	goodSince       uint64
	failuresCleared bool   // the failure count was cleared since the path became good
	srtt            uint64 // smoothed round trip of PINGs, and on a relay of chunks too, in ms
	measured        bool   // srtt has a sample
}

// failureHistory counts a path's recent failures. Each one doubles the next hold-down.
type failureHistory struct {
	fails     uint64 // number of recent hold-downs
	holdUntil uint64
}

// history returns the failure history that applies to the path. All data channels to a peer share one, so a new channel
// inherits the failures of the previous one.
func (pt *path) history() *failureHistory {
	if pt.relay != nil {
		return &pt.failures
	}
	return &pt.peer.failureHistory
}

// ready reports whether the path accepts chunks, leaving aside its allowance for this step.
func (pt *path) ready(v *env) bool {
	if pt.relay != nil {
		return pt.relay.live && !pt.relay.blocked && v.now >= pt.pausedUntil
	}
	return !pt.blocked
}

func (pt *path) writable(v *env) bool { return pt.ready(v) && pt.allowance().left(v) }

func (pt *path) open() bool { return pt.relay == nil || pt.relay.live }

// wokenLate discards the unanswered PINGs after this runtime was suspended, and puts a good path into doubt.
func (pt *path) wokenLate(v *env) {
	pt.pings = nil
	pt.unanswered = 0
	pt.silentSince = 0
	pt.nextPing = 0
	if pt.state == good {
		pt.intoDoubt(v, "woken-late")
	}
}

func (pt *path) intoDoubt(v *env, why string) {
	if pt.state != good {
		return
	}
	pt.state = inDoubt
	pt.doubtSince = v.now
	pt.nextPing = 0
	pt.hedge.since = 0
	pt.peer.pathReason = why
	if why == "timeout" {
		pt.largeOK = false // small PINGs may pass where payload does not, so require a large one
	}
}

// holdDown holds the path down, for a time that doubles with each failure.
func (pt *path) holdDown(v *env) {
	p := pt.peer
	if history := pt.history(); pt.state != heldDown {
		history.fails++
		hold := uint64(1000) << min(history.fails-1, 16)
		history.holdUntil = v.now + min(hold, v.numbers.MaxHold)
		pt.state = heldDown
		pt.heldSince = v.now
		pt.smallOK = false
		pt.largeOK = false
		p.pathReason = "condemned"
		if pt.relay == nil && p.decides(v) {
			v.act(&RestartChannel{Stub: pt.stub, Peer: p.url})
		}
	}
	pt.streak = 0
	pt.unanswered = 0
	pt.silentSince = 0
}

// updateState updates the path's state from its PINGs and timers (session.md 4.1). It reports whether a data
// channel is to be closed.
func (pt *path) updateState(v *env) (abandoned bool) {
	n := &v.numbers
	p := pt.peer
	if !pt.healthChecked() {
		pt.state = good
		return false
	}
	if pt.relay != nil && pt.state != heldDown && pt.flight.movedAt > max(pt.leaseStart, pt.doubtSince) {
		pt.leaseStart = pt.flight.movedAt // a relay that moves chunks works, however long its PINGs take
		pt.state = good
	}
	for pt.relay == nil && len(pt.pings) > 0 && v.now > pt.pings[0].at+n.Lease {
		pt.streak = 0 // an answer would be too old to prove anything
		pt.pings = pt.pings[1:]
	}
	silent := pt.relay == nil && pt.unanswered >= n.CondemnPings && v.now >= pt.silentSince+n.Condemn
	switch pt.state {
	case good:
		if !pt.failuresCleared && v.now >= pt.goodSince+n.Forgive {
			pt.history().fails = 0
			pt.failuresCleared = true
		}
		if pt.leaseRuns(v) && v.now > pt.leaseStart+n.Lease {
			pt.intoDoubt(v, "lease-over")
		}
		pt.checkLate(v)
	case inDoubt:
		if silent && v.now >= pt.doubtSince+n.Condemn {
			pt.holdDown(v)
		}
	case unvalidated, heldDown:
		if pt.valid(v) {
			pt.becomeGood(v, "validated")
			break
		}
		if pt.relay == nil && pt.state == heldDown && p.hasTraffic(v) &&
			v.now >= max(pt.heldSince, pt.leaseStart)+n.Abandon {
			return true
		}
		if silent {
			pt.holdDown(v)
		}
	}
	return false
}

// leaseRuns reports whether the end of the lease would put the path into doubt.
func (pt *path) leaseRuns(v *env) bool { return pt.expectsAnswers(v) && !pt.allAnswered() }

// allAnswered reports whether a good channel has answered every PING. Such a channel stays good while no PINGs are
// sent. If it dies meanwhile, hedging covers the next message.
func (pt *path) allAnswered() bool {
	return pt.relay == nil && pt.state == good && pt.unanswered == 0 && len(pt.pings) == 0
}

// valid reports whether an unvalidated or held-down path may become good. A small and a large PING must have been
// answered, and the lease must be running. After a failure, the path also needs three answers in a row, and its
// hold-down must have ended.
func (pt *path) valid(v *env) bool {
	large := pt.largeOK || pt.relay != nil // a relay needs no large PING: the node reports oversized frames
	if !pt.smallOK || !large || v.now > pt.leaseStart+v.numbers.Lease {
		return false
	}
	history := pt.history()
	return history.fails == 0 || pt.streak >= 3 && v.now >= history.holdUntil
}

func (pt *path) becomeGood(v *env, why string) {
	pt.state = good
	pt.goodSince = v.now
	pt.failuresCleared = pt.history().fails == 0
	pt.peer.pathReason = why
	for _, s := range pt.peer.sessions {
		s.tx.rewind(pt)
	}
}

// wake returns when the path next needs updateState or a PING, or 0 for never.
func (pt *path) wake(v *env) uint64 {
	n := &v.numbers
	p := pt.peer
	at := pt.pingDue(v)
	traffic := p.hasTraffic(v)
	switch pt.state {
	case good:
		if pt.leaseRuns(v) {
			at = earlier(at, pt.leaseStart+n.Lease+1)
		}
		late, _ := pt.lateAt(v)
		at = earlier(at, late)
		if !pt.failuresCleared {
			at = earlier(at, pt.goodSince+n.Forgive)
		}
	case inDoubt:
		if pt.relay == nil && pt.unanswered >= n.CondemnPings {
			at = earlier(at, max(pt.silentSince, pt.doubtSince)+n.Condemn)
		}
	case unvalidated, heldDown:
		if pt.relay == nil && pt.unanswered >= n.CondemnPings {
			at = earlier(at, pt.silentSince+n.Condemn)
		}
		if history := pt.history(); history.fails > 0 && pt.streak >= 3 && history.holdUntil > v.now {
			at = earlier(at, history.holdUntil)
		}
		if pt.relay == nil && pt.state == heldDown && traffic {
			at = earlier(at, max(pt.heldSince, pt.leaseStart)+n.Abandon)
		}
	}
	return at
}

// wakeRelay is wake for a relay. It also covers the end of a pause.
func (pt *path) wakeRelay(v *env) uint64 {
	at := pt.relayPingDue(v)
	if pt.healthChecked() {
		at = pt.wake(v)
	}
	if pt.pausedUntil > v.now && pt.open() {
		at = earlier(at, pt.pausedUntil)
	}
	return at
}
