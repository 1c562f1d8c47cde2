package session

import "github.com/hyroute/hyroute/runtime/frame"

// addressee returns the peer that an outgoing handle stands for, or nil.
func (t *Table) addressee(stub, handle uint64) *peer {
	r := t.relays.find(stub)
	if r == nil || handle >= uint64(len(r.named)) {
		return nil
	}
	return t.peers.byURL[r.named[handle]]
}

// Notice processes a NOTICE about the peer that an outgoing handle stands for. reason is one of the frame.Notice
// constants, most of which mean that a frame was not forwarded.
func (t *Table) Notice(stub, handle, reason uint64) {
	if reason == frame.NoticeHandles {
		t.grantHandles(stub, handle)
		return
	}
	p := t.addressee(stub, handle)
	if p == nil {
		return
	}
	t.work.touch(p)
	if reason == frame.NoticeNoSessions {
		for _, s := range p.sessions {
			s.abandon(&t.env, Legacy)
		}
	} else if r := p.findRelay(stub); r != nil {
		r.notice(&t.env, reason)
	}
}

// notice applies a NOTICE that concerns only this path.
func (r *relayPath) notice(v *env, reason uint64) {
	switch reason {
	case frame.NoticeForbidden:
		r.forbidden(v, PeerForbidden)
	case frame.NoticeNotEncrypted:
		r.forbidden(v, NotEncrypted)
	case frame.NoticeResend:
		r.resend(v)
	case frame.NoticeEncrypted:
		r.encrypted = true
	case frame.NoticeQueued:
		r.path.flight.queued(v)
	case frame.NoticeNoRuntime, frame.NoticeFull:
		r.notForwarded(v, reason)
	}
}

// notForwarded pauses the path because the peer is absent or its queue is full, and then sends the unseen chunks again.
func (r *relayPath) notForwarded(v *env, reason uint64) {
	pt := &r.path
	pause := v.numbers.MinRTO
	for _, s := range pt.peer.sessions {
		pause = max(pause, s.tx.rtoLength(v))
		s.tx.rewind(pt)
		s.out.probe.mayBeLost(v)
	}
	if reason == frame.NoticeNoRuntime {
		r.markAbsent(v)
		pt.flight.restart()
	} else {
		pt.peer.markPresent(v, "heard")
		// The node's queue is short, so it drains quickly if the peer is reading at all.
		pause = min(v.numbers.FullPause<<min(r.fullNotices, 16), pause)
	}
	pt.flight.loseAll()
	r.returned = pt.flight.sentBytes
	if r.pausedUntil > v.now {
		return // already paused: this NOTICE is about another frame of the same burst
	}
	r.pause(v, pause)
	if reason == frame.NoticeFull {
		r.fullNotices++
		pt.flight.overflowed(v)
	}
}

// pause holds chunks back for so many ms.
func (r *relayPath) pause(v *env, length uint64) { r.pausedUntil = v.now + length }

// seenAdvanced makes the next pause short again, because the peer is reading.
func (r *relayPath) seenAdvanced() { r.fullNotices = 0 }

// markAbsent records that this relay's node has reported the peer absent. The peer counts as absent once all open
// relays have done so.
func (r *relayPath) markAbsent(v *env) {
	pt := &r.path
	r.absent = true
	if pt.healthChecked() {
		pt.holdDown(v)
	}
	for _, other := range pt.peer.relays {
		if other.path.open() && !other.absent {
			return
		}
	}
	pt.peer.absent = true
	pt.peer.leftNode = true
	for _, s := range pt.peer.sessions {
		s.suspectRestart()
	}
}

// markPresent ends the pause for an absent peer.
func (r *relayPath) markPresent() {
	r.absent = false
	r.pausedUntil = 0
}

// resend repeats at once the chunks and acknowledgements that were lost because an encryption key was missing.
func (r *relayPath) resend(v *env) {
	pt := &r.path
	pt.forgetPings(0, len(pt.pings))
	r.pausedUntil = 0
	pt.unanswered = 0
	pt.silentSince = 0
	r.encrypted = false
	pt.flight.loseAll()
	r.returned = pt.flight.sentBytes
	for _, s := range pt.peer.sessions {
		s.tx.lostBy(v, pt)
		if s.handshake.pinc != 0 {
			s.in.ack.dueBy(v.now)
		}
	}
}

// forbidden notes that a relay may not be used to reach the peer. Sessions without another path give up their
// messages. The relay is tried again after a pause, because the node's rules or the peer may change.
func (r *relayPath) forbidden(v *env, outcome Outcome) {
	pt := &r.path
	r.encrypted = r.encrypted && outcome != NotEncrypted
	pt.flight.loseAll()
	r.returned = pt.flight.sentBytes
	if r.pausedUntil <= v.now {
		r.pause(v, v.numbers.MinRTO)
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
