package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// pathState is this side's view of a path's health (session.md 4.1).
type pathState uint8

const (
	unvalidated pathState = iota // open, not yet validated
	good
	inDoubt  // the lease has ended or a timeout fired, so a relay carries a data channel's chunks as well
	heldDown // failed: gets PINGs but no chunks
)

// A path leads to one peer. It has the state that both kinds of path need: health, PINGs and the bytes in flight. Each
// is a field of a relayPath or of a channelPath, to which it points back.
type path struct {
	peer    *peer
	relay   *relayPath   // nil for a data channel
	channel *channelPath // nil for a relay

	waiting scheduler // sessions that have chunks for the path
	flight  flight

	// PINGs.
	pings       []ping // unanswered PINGs, oldest first
	pingChanges snapshot.Sublist
	nextPing    uint64 // earliest time of the next PING
	pingWanted  bool   // send one PING even if there is no traffic
	smallOK     bool   // a small PING was answered
	streak      uint64 // PINGs answered in a row
	unanswered  int    // PINGs since the last answer
	silentSince uint64 // when the first of those PINGs was sent
	srtt        uint64 // smoothed round trip of PINGs, and on a relay of chunks too, in ms
	measured    bool   // srtt has a sample

	// Health.
	state           pathState
	leaseStart      uint64 // start of the lease: usually when the newest answered PING was sent
	doubtSince      uint64
	heldSince       uint64
	goodSince       uint64
	failuresCleared bool // the failure count was cleared since the path became good
}

// stub returns the stub that carries the path's frames.
func (pt *path) stub() uint64 {
	if pt.relay != nil {
		return pt.relay.socket.stub
	}
	return pt.channel.stub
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
		return &pt.relay.failures
	}
	return &pt.peer.failureHistory
}

// ready reports whether the path accepts chunks, leaving aside its allowance for this step.
func (pt *path) ready(v *env) bool {
	if pt.relay != nil {
		return pt.relay.socket.live && !pt.relay.socket.blocked && v.now >= pt.relay.pausedUntil
	}
	return !pt.channel.blocked
}

func (pt *path) writable(v *env) bool { return pt.ready(v) && pt.allowance().left(v) }

func (pt *path) open() bool { return pt.channel != nil || pt.relay.socket.live }

// wokenLate discards the unanswered PINGs after this runtime was suspended, and puts a good path into doubt.
func (pt *path) wokenLate(v *env) {
	pt.forgetPings(0, len(pt.pings))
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
	pt.peer.pathReason = why
	if pt.channel != nil {
		pt.channel.doubted(why)
	}
}

// holdDown holds the path down, for a time that doubles with each failure.
func (pt *path) holdDown(v *env) {
	if history := pt.history(); pt.state != heldDown {
		history.fails++
		hold := uint64(1000) << min(history.fails-1, 16)
		history.holdUntil = v.now + min(hold, v.numbers.MaxHold)
		pt.state = heldDown
		pt.heldSince = v.now
		pt.smallOK = false
		pt.peer.pathReason = "condemned"
		if pt.channel != nil {
			pt.channel.failed(v)
		}
	}
	pt.streak = 0
	pt.unanswered = 0
	pt.silentSince = 0
}

// checkGood runs the timers of a good path: it forgives earlier failures, and puts the path into doubt when its lease
// ends.
func (pt *path) checkGood(v *env) {
	if !pt.failuresCleared && v.now >= pt.goodSince+v.numbers.Forgive {
		pt.history().fails = 0
		pt.failuresCleared = true
	}
	if pt.leaseRuns(v) && v.now > pt.leaseStart+v.numbers.Lease {
		pt.intoDoubt(v, "lease-over")
	}
}

// leaseRuns reports whether the end of the lease would put the path into doubt.
func (pt *path) leaseRuns(v *env) bool { return !pt.allAnswered() && pt.expectsAnswers(v) }

// allAnswered reports whether a good channel has answered every PING. Such a channel stays good while no PINGs are
// sent. If it dies meanwhile, hedging covers the next message.
func (pt *path) allAnswered() bool {
	return pt.channel != nil && pt.state == good && pt.unanswered == 0 && len(pt.pings) == 0
}

// valid reports whether an unvalidated or held-down path may become good. A small PING must have been answered, and
// the lease must be running. After a failure, the path also needs three answers in a row, and its hold-down must have
// ended.
func (pt *path) valid(v *env) bool {
	if !pt.smallOK || v.now > pt.leaseStart+v.numbers.Lease {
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
	for _, s := range pt.peer.allSessions() {
		s.tx.rewind(pt)
	}
}

// wake returns when checkGood or valid may next give another result, or 0 for never.
func (pt *path) wake(v *env) (at uint64) {
	switch pt.state {
	case good:
		if pt.leaseRuns(v) {
			at = pt.leaseStart + v.numbers.Lease + 1
		}
		if !pt.failuresCleared {
			at = earlier(at, pt.goodSince+v.numbers.Forgive)
		}
	case unvalidated, heldDown:
		if history := pt.history(); history.fails > 0 && pt.streak >= 3 && history.holdUntil > v.now {
			at = history.holdUntil
		}
	}
	return at
}
