package session

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// Session is one ordered message stream in each direction between this runtime and a peer (session.md 3.1).
type Session struct {
	id      uint64
	peer    *peer
	key     Key
	lastUse uint64

	// Identity of the send stream.
	inc         uint64           // the current incarnation
	continues   []frame.Continue // earlier incarnations that inc continues, until the peer confirms inc
	earlierIncs []frame.Continue // earlier incarnations that a late REFUSE or TAKEN may still name
	knows       bool             // the peer has shown that it follows inc
	forceLong   bool             // send long frames until the peer confirms inc again
	helloDue    bool             // a frame with a hello is due even if there is nothing else to send
	helloAt     uint64           // when the last long frame was sent on a path in use
	resets      []uint64         // times of the name-taken resets in the last minute
	superseded  bool             // a duplicate instance of this runtime has superseded the session

	// Send half.
	base, next     uint64 // base is the peer's done; next is the next chunk number to assign
	chunks         chunkLog
	queue          fifo[*message] // messages that have no numbered chunk yet
	queueBytes     int
	restoredQueued int            // how many messages at the head of queue come from an unconfirmed saved state
	part           *message       // the message that is partly numbered, or nil
	outstanding    fifo[*message] // fully numbered messages that the peer has not acknowledged
	controls       []chunk        // REFUSE chunks to be numbered before the next message
	flows          flowTable
	seen           uint64 // the peer has received all chunks up to this number
	unseenCost     int    // window cost of the chunks above seen
	undoneCost     int    // window cost of the chunks above base
	cursors        []cursor
	use            pathList // the paths in use
	window         int      // the receive window that the peer offers
	largest        int      // the largest message that both sides accept
	rto            uint64   // retransmission timeout after backoff; 0: no backoff
	rtoAt          uint64   // when the retransmission timeout fires; 0: not running
	inquiry        inquiry
	limits         flowControl
	probe          restartProbe
	bulk           bulk

	// Identity and features of the peer.
	pinc uint64 // the peer's newest known incarnation; 0: none
	tags tags
	acks selectiveAcks

	// Receive half.
	rinc, rseen     uint64        // the incarnation being received, and its last chunk that arrived in order
	epoch           uint64        // how often a new stream of the peer has replaced the one being received
	buffer          reorderBuffer // chunks above rseen
	bufferCost      int
	open            partialMessage       // the message being reassembled
	pending         fifo[pendingReceipt] // received messages that done has not passed
	pendingCost     int
	again           uint64           // messages up to this number were handed over before a restore
	restoredPending []pendingReceipt // the entries of pending at the restore, until their chunks arrive again
	incoming        []inflow         // the peer's flows, by index
	defined         []flowUndo       // undo log of the flow definitions above done
	ackAt           uint64           // when an acknowledgement is due; 0: none
	ackChunks       int              // chunks received since the last acknowledgement
	ackBytes        int              // payload bytes of those chunks
	ackNow          ackNow
	ackLater        ackLater
	lastFrameAt     uint64 // when a frame was last sent on a path in use

	lastRelay *path // the relay that brought the last chunk; nil if a data channel did

	growth   [2]windowGrowth // by direction
	counters counters
	progress progress
}

// cursor is a session's send position on one path.
type cursor struct {
	path    *path
	at      uint64 // the last chunk number sent on the path; a rewind lowers it
	highest uint64 // the highest chunk number of this stream ever sent on the path
	check   lossCheck
	turn    *turn // the session's place in path.waiting; nil until it first waits
}

func newSession(t *Table, p *peer, key Key) *Session {
	s := &Session{
		id: t.id(), peer: p, key: key, inc: t.newRun(), next: 1, lastUse: t.now,
		window: t.numbers.Window, largest: t.numbers.Largest,
	}
	s.flows.reset()
	s.probe.pending = p.absent
	return s
}

// idle reports whether the session holds no messages or chunks in either direction.
func (s *Session) idle() bool {
	return s.queue.len() == 0 && s.part == nil && s.base+1 == s.next && len(s.controls) == 0 && s.pending.len() == 0 &&
		len(s.restoredPending) == 0 &&
		s.buffer.count == 0 && !s.open.begun
}

// settled reports whether every posted message has its outcome, and every received message is done. Unlike an idle
// session, a settled one may still hold tombstones and incomplete incoming messages.
func (s *Session) settled() bool { return len(s.controls) == 0 && s.pending.len() == 0 && !s.awaited() }

// awaited reports whether the application waits for an outcome, or a listener has a message. A refusal that the peer
// has not seen does not count, because only the peer waits for that.
func (s *Session) awaited() bool {
	if s.queue.len() > 0 || s.part != nil {
		return true
	}
	for _, m := range s.outstanding.list() {
		if !m.settled {
			return true
		}
	}
	for _, receipt := range s.pending.list() {
		if receipt.state == handed {
			return true
		}
	}
	return false
}

// suspended reports whether retransmission is suspended, because the node has reported the peer absent and nobody here
// waits for it. Sending resumes with the next message, or when the peer returns.
func (s *Session) suspended() bool { return s.peer.absent && !s.awaited() }

// unseen reports whether there are chunks that the peer has not seen and that still need retransmission.
func (s *Session) unseen() bool { return s.seen+1 < s.next && !s.suspended() }

// long reports whether the next frame must carry a hello (session.md 3.2).
func (s *Session) long() bool { return !s.knows || s.forceLong || s.rinc != s.pinc }

// scheduleHello schedules a long frame. If no other frame carries the hello, acknowledge sends it, at most once every
// Numbers.LongAnswer.
func (s *Session) scheduleHello() {
	s.forceLong = true
	s.helloDue = true
}

func (s *Session) cursor(pt *path) *cursor {
	for i := range s.cursors {
		if s.cursors[i].path == pt {
			return &s.cursors[i]
		}
	}
	s.cursors = append(s.cursors, cursor{path: pt, at: s.seen})
	return &s.cursors[len(s.cursors)-1]
}

func (s *Session) forgetCursor(pt *path) {
	for i := range s.cursors {
		if s.cursors[i].path == pt {
			s.cursors = append(s.cursors[:i:i], s.cursors[i+1:]...)
			return
		}
	}
}

// rewind makes the session send all unseen chunks on path pt again.
func (s *Session) rewind(pt *path) {
	cur := s.cursor(pt)
	cur.at = s.seen
	cur.check = lossCheck{}
}

// lostBy resends the unseen chunks after relay pt has lost frames and recovered. It also clears the backoff that the
// retransmission timeout built up during the outage.
func (s *Session) lostBy(t *Table, pt *path) {
	s.rewind(pt)
	s.inquireNow(t)
	if s.use.has(pt) && s.rtoAt != 0 {
		s.rto = 0
		s.rtoAt = t.now + s.rtoLength(t)
	}
}

// choosePaths updates the paths in use, and emits Preferred if the preferred path changes. A path that comes into
// use starts with the first unseen chunk. A superseded session uses no path.
func (s *Session) choosePaths(t *Table) {
	var use pathList
	if !s.superseded {
		use = s.peer.choose(t, s.key.Set)
	}
	why := s.peer.pathReason
	if s.peer.race != nil {
		use, why = s.bulk.choose(s.peer, use)
	}
	for _, pt := range use {
		if pt != nil && !s.use.has(pt) {
			s.rewind(pt)
			s.inquireNow(t)
			if pt.relay != nil && pt.state == good {
				pt.leaseStart = max(pt.leaseStart, t.now) // renew the lease: an unused relay gets no PINGs
			}
		}
	}
	if use[0] != s.use[0] && use[0] != nil {
		direct := use[0].relay == nil
		stub := use[0].stub
		if !direct {
			stub = use[0].relay.stub
		}
		if s.use[0] != nil {
			t.act(&Preferred{Session: s.id, Peer: s.peer.url, Stub: stub, Direct: direct, Reason: why})
		}
	}
	s.use = use
}

// Path returns the stub of the path that a session with this key would prefer, and whether that is a data channel.
// known is false if there is no such path. Path ignores bulk transfers; see FasterRelay.
func (t *Table) Path(url address.Address, key Key) (stub uint64, direct, known bool) {
	p := t.peers[url]
	if p == nil {
		return 0, false, false
	}
	pt := p.choose(t, key.Set)[0]
	if pt == nil {
		return 0, false, false
	}
	if pt.relay != nil {
		return pt.relay.stub, false, true
	}
	return pt.stub, true, true
}

// checkRTO handles an expired retransmission timeout. It doubles the timeout, and checks a lone relay for a loss. Other
// paths are rewound, and put into doubt if they are health-checked.
func (s *Session) checkRTO(t *Table) {
	if s.rtoAt == 0 || t.now < s.rtoAt {
		return
	}
	if !s.unseen() {
		s.rtoAt = 0
		return
	}
	s.rto = min(2*max(s.rto, t.numbers.MinRTO), t.numbers.MaxRTO)
	s.rtoAt = t.now + s.rtoLength(t)
	// The peer may have lost the state that a short frame's tag refers to, and could then not identify the session.
	s.forceLong = true
	for _, pt := range s.use {
		if pt == nil || pt.relay == nil && t.channels[pt.stub] != pt {
			continue // no path, or a data channel that has closed since the paths were chosen
		}
		if pt.relay != nil && s.use[1] == nil {
			s.checkForLoss(t, pt)
		} else {
			s.rewind(pt)
			pt.flight.timedOut(t)
		}
		if pt.healthChecked() {
			pt.intoDoubt(t, "timeout")
		}
	}
}

// rtoLength returns the retransmission timeout: how long to wait for seen to advance.
func (s *Session) rtoLength(t *Table) uint64 {
	length := max(s.rto, t.numbers.MinRTO)
	if pt := s.use[0]; pt != nil && pt.measured {
		length = max(length, min(3*pt.srtt, t.numbers.MaxRTO))
	}
	if s.ackLater.sent.coversAfter(s.base) {
		length += lazyTimeout
	}
	return length
}

// wake returns the time of the session's next timer, or 0 if it has none or no path is open.
func (s *Session) wake(t *Table) uint64 {
	at := uint64(0)
	canSend := false
	for _, pt := range s.use {
		canSend = canSend || pt != nil && pt.open()
	}
	if !canSend {
		return 0
	}
	if s.ackAt != 0 {
		at = max(s.ackAt, t.now)
	}
	if s.bulk.paced {
		at = earlier(at, s.bulk.wake(t, s.use))
	}
	if s.unseen() {
		at = earlier(at, s.rtoAt)
	}
	if s.inquiry.at != 0 {
		at = earlier(at, max(s.inquiry.at, t.now))
	}
	if s.probing() {
		at = earlier(at, max(s.probe.at, t.now))
	}
	if s.limits.overtakeAt > t.now {
		at = earlier(at, s.limits.overtakeAt)
	}
	if s.helloDue {
		at = earlier(at, max(t.now, s.helloAt+t.numbers.LongAnswer))
	}
	return at
}
