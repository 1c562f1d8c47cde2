package session

// inquiry is the timer that polls the peer for done after it has seen all chunks.
type inquiry struct {
	at    uint64 // when the next PING is due; 0: not polling
	tries uint64
}

// inquire sends a PING if the peer has seen all chunks but done does not advance. The acknowledgement may have been
// lost with a path. Seen chunks are not retransmitted, so the outcomes and the window would otherwise stall forever.
// The interval doubles, because a listener may simply be slow.
func (s *Session) inquire(t *Table) {
	if !s.awaitsDone() {
		s.inquiry = inquiry{}
		return
	}
	pause := min(s.rtoLength(t)<<min(s.inquiry.tries, 16), t.numbers.MaxRTO)
	if s.inquiry.at == 0 {
		s.inquiry.at = t.now + pause
		return
	}
	if t.now < s.inquiry.at {
		return
	}
	s.inquiry.at = t.now + pause
	for _, pt := range s.use {
		if pt == nil || !pt.writable(t) {
			continue
		}
		if pt.relay == nil && s.inquiry.tries > 0 && pt.unanswered > 0 && pt.state == good {
			pt.intoDoubt(t, "timeout")
			t.touch(s.peer)
		}
		s.transmitBare(t, pt, bareFrame{ping: pt.newPing(t, false)})
		s.inquiry.tries++
	}
}

// awaitsDone reports whether the peer has seen all chunks, and an outcome or a queued message waits for done to
// advance.
func (s *Session) awaitsDone() bool {
	if s.seen+1 < s.next || s.outstanding.len() == 0 || s.suspended() {
		return false
	}
	if s.part != nil || s.queue.len() > 0 {
		return true
	}
	for _, m := range s.outstanding.list() {
		if !m.settled {
			return true
		}
	}
	return false
}

// inquireNow makes a pending inquiry or restart probe due at once, because its answer may have been lost with a path.
func (s *Session) inquireNow(t *Table) {
	s.probe.resetTimer()
	if s.inquiry.at != 0 {
		s.inquiry = inquiry{at: t.now}
	}
}
