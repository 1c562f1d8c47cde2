package session

import "github.com/hyroute/hyroute/runtime/address"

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

// ChannelOpened reports that stub is an open data channel to url. node is the relay to that peer's own node. If the
// peer already has Numbers.Channels channels, the oldest is closed.
func (t *Table) ChannelOpened(url address.Address, node, stub uint64) {
	p := t.peer(url, node)
	if len(p.sessions) == 0 {
		p.session(t, Key{Set: Relay | Direct})
	}
	if len(p.sessions) == 0 { // the table is full
		t.act(&CloseChannel{Stub: stub, Peer: url})
		return
	}
	if t.channels[stub] != nil {
		return
	}
	if len(p.channels) == t.numbers.Channels {
		oldest := p.channels[0].stub
		t.act(&CloseChannel{Stub: oldest, Peer: url})
		t.ChannelGone(oldest, "surplus")
	}
	pt := &path{peer: p, stub: stub}
	p.channels = append(p.channels, pt)
	t.channels[stub] = pt
	t.touch(p)
}

// ChannelGone reports that a data channel has closed.
func (t *Table) ChannelGone(stub uint64, reason string) {
	pt := t.channels[stub]
	if pt == nil {
		return
	}
	delete(t.channels, stub)
	p := pt.peer
	for i, other := range p.channels {
		if other == pt {
			p.channels = append(p.channels[:i:i], p.channels[i+1:]...)
			break
		}
	}
	for _, s := range p.sessions {
		s.tx.forgetCursor(pt)
	}
	p.pathReason = reason
	t.touch(p)
}

// ChannelParallel reports whether a data channel's transport spreads large frames over several connections, and
// whether it is still trying how many to use.
func (t *Table) ChannelParallel(stub uint64, parallel, trying bool) {
	if pt := t.channels[stub]; pt != nil {
		t.mark(pt.peer)
		pt.flight.parallel = parallel
		pt.flight.trying = trying
	}
}

// Channels returns the number of data channels to url, whether one of them is good, and the time before which no new
// one should be set up.
func (t *Table) Channels(url address.Address) (open int, usable bool, holdUntil uint64) {
	p := t.peers[url]
	if p == nil {
		return 0, false, 0
	}
	for _, pt := range p.channels {
		usable = usable || pt.state == good
	}
	return len(p.channels), usable, p.holdUntil
}

// ready reports whether the path accepts chunks, leaving aside its allowance for this step.
func (pt *path) ready(t *Table) bool {
	if pt.relay != nil {
		return pt.relay.live && !pt.relay.blocked && t.now >= pt.pausedUntil
	}
	return !pt.blocked
}

func (pt *path) writable(t *Table) bool { return pt.ready(t) && pt.allowance().left(t) }

func (pt *path) open() bool { return pt.relay == nil || pt.relay.live }

// wokenLate discards the unanswered PINGs after this runtime was suspended, and puts a good path into doubt.
func (pt *path) wokenLate(t *Table) {
	pt.pings = nil
	pt.unanswered = 0
	pt.silentSince = 0
	pt.nextPing = 0
	if pt.state == good {
		pt.intoDoubt(t, "woken-late")
	}
}

// NetworkChanged reports that this runtime has moved to another network. Results from the old network no longer apply:
// data channels are in doubt until they answer a PING, and their hold-downs end.
func (t *Table) NetworkChanged() {
	for _, p := range t.inOrder() {
		p.holdUntil = min(p.holdUntil, t.now)
		for _, pt := range p.channels {
			pt.intoDoubt(t, "network-changed")
		}
		t.askChannels(p)
	}
}

// AskChannels sends a PING on each data channel to url, even if there is no traffic.
func (t *Table) AskChannels(url address.Address) {
	if p := t.peers[url]; p != nil {
		t.askChannels(p)
	}
}

func (t *Table) askChannels(p *peer) {
	for _, pt := range p.channels {
		pt.pingWanted = true
		pt.nextPing = 0
		t.touch(p)
	}
}

func (pt *path) intoDoubt(t *Table, why string) {
	if pt.state != good {
		return
	}
	pt.state = inDoubt
	pt.doubtSince = t.now
	pt.nextPing = 0
	pt.hedge.since = 0
	pt.peer.pathReason = why
	if why == "timeout" {
		pt.largeOK = false // small PINGs may pass where payload does not, so require a large one
	}
}

// holdDown holds the path down, for a time that doubles with each failure.
func (pt *path) holdDown(t *Table) {
	p := pt.peer
	if history := pt.history(); pt.state != heldDown {
		history.fails++
		hold := uint64(1000) << min(history.fails-1, 16)
		history.holdUntil = t.now + min(hold, t.numbers.MaxHold)
		pt.state = heldDown
		pt.heldSince = t.now
		pt.smallOK = false
		pt.largeOK = false
		p.pathReason = "condemned"
		if pt.relay == nil && p.decides(t) {
			t.act(&RestartChannel{Stub: pt.stub, Peer: p.url})
		}
	}
	pt.streak = 0
	pt.unanswered = 0
	pt.silentSince = 0
}

// updateState updates the path's state from its PINGs and timers (session.md 4.1).
func (pt *path) updateState(t *Table) {
	n := &t.numbers
	p := pt.peer
	if !pt.healthChecked() {
		pt.state = good
		return
	}
	if pt.relay != nil && pt.state != heldDown && pt.flight.movedAt > max(pt.leaseStart, pt.doubtSince) {
		pt.leaseStart = pt.flight.movedAt // a relay that moves chunks works, however long its PINGs take
		pt.state = good
	}
	for pt.relay == nil && len(pt.pings) > 0 && t.now > pt.pings[0].at+n.Lease {
		pt.streak = 0 // an answer would be too old to prove anything
		pt.pings = pt.pings[1:]
	}
	silent := pt.relay == nil && pt.unanswered >= n.CondemnPings && t.now >= pt.silentSince+n.Condemn
	switch pt.state {
	case good:
		if !pt.failuresCleared && t.now >= pt.goodSince+n.Forgive {
			pt.history().fails = 0
			pt.failuresCleared = true
		}
		if pt.leaseRuns(t) && t.now > pt.leaseStart+n.Lease {
			pt.intoDoubt(t, "lease-over")
		}
		pt.checkLate(t)
	case inDoubt:
		if silent && t.now >= pt.doubtSince+n.Condemn {
			pt.holdDown(t)
		}
	case unvalidated, heldDown:
		if pt.valid(t) {
			pt.becomeGood(t, "validated")
			break
		}
		if pt.relay == nil && pt.state == heldDown && p.hasTraffic(t) &&
			t.now >= max(pt.heldSince, pt.leaseStart)+n.Abandon {
			t.act(&CloseChannel{Stub: pt.stub, Peer: p.url})
			t.ChannelGone(pt.stub, "abandoned")
			break
		}
		if silent {
			pt.holdDown(t)
		}
	}
}

// leaseRuns reports whether the end of the lease would put the path into doubt.
func (pt *path) leaseRuns(t *Table) bool { return pt.expectsAnswers(t) && !pt.allAnswered() }

// allAnswered reports whether a good channel has answered every PING. Such a channel stays good while no PINGs are
// sent. If it dies meanwhile, hedging covers the next message.
func (pt *path) allAnswered() bool {
	return pt.relay == nil && pt.state == good && pt.unanswered == 0 && len(pt.pings) == 0
}

// valid reports whether an unvalidated or held-down path may become good. A small and a large PING must have been
// answered, and the lease must be running. After a failure, the path also needs three answers in a row, and its
// hold-down must have ended.
func (pt *path) valid(t *Table) bool {
	large := pt.largeOK || pt.relay != nil // a relay needs no large PING: the node reports oversized frames
	if !pt.smallOK || !large || t.now > pt.leaseStart+t.numbers.Lease {
		return false
	}
	history := pt.history()
	return history.fails == 0 || pt.streak >= 3 && t.now >= history.holdUntil
}

func (pt *path) becomeGood(t *Table, why string) {
	pt.state = good
	pt.goodSince = t.now
	pt.failuresCleared = pt.history().fails == 0
	pt.peer.pathReason = why
	for _, s := range pt.peer.sessions {
		s.tx.rewind(pt)
	}
}

// wake returns when the path next needs updateState or a PING, or 0 for never.
func (pt *path) wake(t *Table) uint64 {
	n := &t.numbers
	p := pt.peer
	at := pt.pingDue(t)
	traffic := p.hasTraffic(t)
	switch pt.state {
	case good:
		if pt.leaseRuns(t) {
			at = earlier(at, pt.leaseStart+n.Lease+1)
		}
		late, _ := pt.lateAt(t)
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
		if history := pt.history(); history.fails > 0 && pt.streak >= 3 && history.holdUntil > t.now {
			at = earlier(at, history.holdUntil)
		}
		if pt.relay == nil && pt.state == heldDown && traffic {
			at = earlier(at, max(pt.heldSince, pt.leaseStart)+n.Abandon)
		}
	}
	return at
}

// wakeRelay is wake for a relay. It also covers the end of a pause.
func (pt *path) wakeRelay(t *Table) uint64 {
	at := pt.relayPingDue(t)
	if pt.healthChecked() {
		at = pt.wake(t)
	}
	if pt.pausedUntil > t.now && pt.open() {
		at = earlier(at, pt.pausedUntil)
	}
	return at
}
