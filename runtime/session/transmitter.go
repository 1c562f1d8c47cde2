package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// transmitter decides on which paths the chunks of a session's send half go, and when they go again. A wrong decision
// costs only time.
type transmitter struct {
	session *Session
	out     *sendHalf

	use       pathList // the paths in use
	cursors   []cursor
	lastRelay *path // the relay that brought the last chunk; nil if a data channel did
	bulk      bulk

	rto     uint64 // retransmission timeout after backoff; 0: no backoff
	rtoAt   uint64 // when the retransmission timeout fires; 0: not running
	inquiry inquiry
	lazy    lazyRun
	top     uint64 // the highest chunk number sent in the current stream
	resent  uint64 // for Stats
}

// cursor is a session's send position on one path.
type cursor struct {
	path    *path
	at      uint64 // the last chunk number sent on the path; a rewind lowers it
	highest uint64 // the highest chunk number of this stream ever sent on the path
	check   lossCheck
	turn    *turn // the session's place in path.waiting; nil until it first waits
}

func (tx *transmitter) cursor(pt *path) *cursor {
	for i := range tx.cursors {
		if tx.cursors[i].path == pt {
			return &tx.cursors[i]
		}
	}
	tx.cursors = append(tx.cursors, cursor{path: pt, at: tx.out.seen})
	return &tx.cursors[len(tx.cursors)-1]
}

func (tx *transmitter) forgetCursor(pt *path) {
	for i := range tx.cursors {
		if tx.cursors[i].path == pt {
			tx.cursors = append(tx.cursors[:i:i], tx.cursors[i+1:]...)
			return
		}
	}
}

// rewind makes the session send all unseen chunks on path pt again.
func (tx *transmitter) rewind(pt *path) {
	cur := tx.cursor(pt)
	cur.at = tx.out.seen
	cur.check = lossCheck{}
}

// lostBy resends the unseen chunks after relay pt has lost frames and recovered. It also clears the backoff that the
// retransmission timeout built up during the outage.
func (tx *transmitter) lostBy(v *env, pt *path) {
	tx.rewind(pt)
	tx.inquireNow(v)
	if tx.use.has(pt) && tx.rtoAt != 0 {
		tx.rto = 0
		tx.rtoAt = v.now + tx.rtoLength(v)
	}
}

// choosePaths updates the paths in use, and emits Preferred if the preferred path changes. A path that comes into
// use starts with the first unseen chunk. A superseded session uses no path.
func (tx *transmitter) choosePaths(v *env) {
	s := tx.session
	var use pathList
	if !s.handshake.superseded {
		use = s.peer.choose(v, s.key.Set)
	}
	why := s.peer.pathReason
	if s.peer.race != nil {
		use, why = tx.bulk.choose(s.peer, use)
	}
	for _, pt := range use {
		if pt != nil && !tx.use.has(pt) {
			tx.rewind(pt)
			tx.inquireNow(v)
			if pt.relay != nil && pt.state == good {
				pt.relay.renewLease(v) // an unused relay gets no PINGs
			}
		}
	}
	if pt := use[0]; pt != tx.use[0] && pt != nil && tx.use[0] != nil {
		v.act(&Preferred{Session: s.id, Peer: s.peer.url, Stub: pt.stub(), Direct: pt.channel != nil, Reason: why})
	}
	tx.use = use
}

// Path returns the stub of the path that a session with this key would prefer, and whether that is a data channel.
// known is false if there is no such path. Path ignores bulk transfers; see FasterRelay.
func (t *Table) Path(url address.Address, key Key) (stub uint64, direct, known bool) {
	p := t.peers.byURL[url]
	if p == nil {
		return 0, false, false
	}
	pt := p.choose(&t.env, key.Set)[0]
	if pt == nil {
		return 0, false, false
	}
	return pt.stub(), pt.channel != nil, true
}

// seenAdvanced confirms the frames that the peer has seen, and restarts the retransmission timeout.
func (tx *transmitter) seenAdvanced(v *env) {
	for _, cur := range tx.cursors {
		pt := cur.path
		confirmed := pt.confirmSeen(v, tx.session, tx.out.seen)
		if pt.relay != nil {
			pt.relay.seenAdvanced()
		} else if confirmed {
			pt.channel.frameConfirmed()
		}
	}
	tx.rto = 0
	tx.rtoAt = 0
	if tx.session.unseen() {
		tx.rtoAt = v.now + tx.rtoLength(v)
	}
}

func (tx *transmitter) checkRTO(v *env) {
	if tx.rtoAt != 0 && v.now >= tx.rtoAt {
		tx.timeOut(v)
	}
}

// ensureRTO starts the retransmission timeout of unseen chunks that wait for room on their path, as after a restore.
// Sending would start it too, but only the timeout's PING may ever make that room.
func (tx *transmitter) ensureRTO(v *env) {
	if tx.rtoAt == 0 && tx.session.unseen() && tx.use[0] != nil && tx.use[0].open() {
		tx.rtoAt = v.now + tx.rtoLength(v)
	}
}

// timeOut handles an expired retransmission timeout. It doubles the timeout, and checks a lone relay for a loss. Other
// paths are rewound, and put into doubt if they are health-checked.
func (tx *transmitter) timeOut(v *env) {
	if !tx.session.unseen() {
		tx.rtoAt = 0
		return
	}
	tx.rto = min(2*max(tx.rto, v.numbers.MinRTO), v.numbers.MaxRTO)
	tx.rtoAt = v.now + tx.rtoLength(v)
	// The peer may have lost the state that a short frame's tag refers to, and could then not identify the session.
	tx.session.handshake.requireHello()
	for _, pt := range tx.use {
		if pt == nil || pt.channel != nil && !pt.peer.hasChannel(pt.channel) {
			continue // no path, or a data channel that has closed since the paths were chosen
		}
		if pt.relay != nil && tx.use[1] == nil {
			tx.checkForLoss(v, pt)
		} else {
			tx.rewind(pt)
			pt.flight.timedOut(v)
		}
		if pt.healthChecked() {
			pt.intoDoubt(v, "timeout")
		}
	}
}

// rtoLength returns the retransmission timeout: how long to wait for seen to advance.
func (tx *transmitter) rtoLength(v *env) uint64 {
	length := max(tx.rto, v.numbers.MinRTO)
	if pt := tx.use[0]; pt != nil && pt.measured {
		length = max(length, min(3*pt.srtt, v.numbers.MaxRTO))
	}
	if tx.lazy.coversAfter(tx.out.base) {
		length += lazyTimeout
	}
	return length
}

// wake returns the time of the transmitter's next timer, or 0.
func (tx *transmitter) wake(v *env) (at uint64) {
	if tx.bulk.paced {
		at = tx.bulk.wake(v, tx.use)
	}
	if tx.session.unseen() {
		at = earlier(at, tx.rtoAt)
	}
	if tx.inquiry.at != 0 {
		at = earlier(at, max(tx.inquiry.at, v.now))
	}
	return at
}

// startOver forgets what was sent of a stream that has ended.
func (tx *transmitter) startOver() {
	tx.top = 0
	tx.lazy = 0
	tx.rto = 0
	tx.rtoAt = 0
	for i := range tx.cursors {
		cur := &tx.cursors[i]
		cur.leave()
		*cur = cursor{path: cur.path}
		cur.path.flight.forget(tx.session.id, frame.MaxVarint)
	}
}

// restored forgets the paths and the timers.
func (tx *transmitter) restored() {
	for i := range tx.cursors {
		tx.cursors[i].leave()
	}
	tx.cursors = nil
	tx.use = pathList{}
	tx.lastRelay = nil
	tx.bulk = bulk{barred: tx.bulk.barred}
	tx.rto = 0
	tx.rtoAt = 0
	tx.stopInquiry()
}
