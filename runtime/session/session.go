package session

// Session is one ordered message stream in each direction between this runtime and a peer (session.md 3.1). Its own
// methods are the rules that concern several of its parts. Anyone may read a part's fields, but only that part changes
// them.
type Session struct {
	id      uint64
	peer    *peer
	key     Key
	lastUse uint64
	partKey uint64 // see env.markSession

	handshake handshake
	out       sendHalf
	in        receiveHalf
	tx        transmitter
}

func newSession(v *env, p *peer, key Key) *Session {
	s := &Session{id: v.id(), peer: p, key: key, lastUse: v.now}
	s.connectParts()
	s.handshake.start(v)
	s.out.startOver(v)
	s.suspectRestart()
	return s
}

// connectParts makes the empty parts of a session that has its ID and its peer.
func (s *Session) connectParts() {
	s.out = sendHalf{handshake: &s.handshake}
	s.in = receiveHalf{sessionID: s.id, peer: s.peer, handshake: &s.handshake, out: &s.out}
	s.tx = transmitter{session: s, out: &s.out}
}

// post queues m and returns "", or returns the reason for rejecting it.
func (s *Session) post(v *env, m *Message) (reason string) {
	direct := m.Direct || s.tx.bulk.barred && !s.idle()
	reason = s.out.enqueue(v, s, m)
	if reason != "" {
		return reason
	}
	s.tx.bulk.bar(direct)
	if v.now >= s.lastUse+probeAfterIdle || s.out.peerFull { // the peer may have dropped the session
		s.suspectRestart()
	}
	s.lastUse = v.now
	return ""
}

// idle reports whether the session holds no messages or chunks in either direction.
func (s *Session) idle() bool { return s.out.idle() && s.in.idle() }

// settled reports whether every posted message has its outcome, and every received message is done. Unlike an idle
// session, a settled one may still hold tombstones and incomplete incoming messages.
func (s *Session) settled() bool {
	return s.in.refusals.len() == 0 && s.in.pending.len() == 0 && !s.awaited()
}

// awaited reports whether the application waits for an outcome, or a listener has a message. A refusal that the peer
// has not seen does not count, because only the peer waits for that.
func (s *Session) awaited() bool { return s.out.awaited() || s.in.awaited() }

// suspended reports whether retransmission is suspended, because the node has reported the peer absent and nobody here
// waits for it. Sending resumes with the next message, or when the peer returns.
func (s *Session) suspended() bool { return s.peer.absent && !s.awaited() }

// unseen reports whether there are chunks that the peer has not seen and that still need retransmission.
func (s *Session) unseen() bool { return s.out.seen+1 < s.out.next && !s.suspended() }

// long reports whether the next frame must carry a hello (session.md 3.2).
func (s *Session) long() bool {
	return !s.handshake.knows || s.handshake.forceLong || s.in.rinc != s.handshake.pinc
}

// wake returns the time of the session's next timer, or 0 if it has none or no path is open.
func (s *Session) wake(v *env) uint64 {
	at := uint64(0)
	canSend := false
	for _, pt := range s.tx.use {
		canSend = canSend || pt != nil && pt.open()
	}
	if !canSend {
		return 0
	}
	if s.in.ack.at != 0 {
		at = max(s.in.ack.at, v.now)
	}
	at = earlier(at, s.tx.wake(v))
	if s.probing() {
		at = earlier(at, max(s.out.probe.at, v.now))
	}
	if s.out.limits.overtakeAt > v.now {
		at = earlier(at, s.out.limits.overtakeAt)
	}
	if s.handshake.helloDue {
		at = earlier(at, max(v.now, s.handshake.helloAt+v.numbers.LongAnswer))
	}
	return at
}
