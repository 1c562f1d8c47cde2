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
	if !s.undone() {
		s.ask = inquiry{}
		return
	}
	pause := min(s.rtoLength(t)<<min(s.ask.tries, 16), t.numbers.MaxRTO)
	if s.ask.at == 0 {
		s.ask.at = t.now + pause
		return
	}
	if t.now < s.ask.at {
		return
	}
	s.ask.at = t.now + pause
	for _, c := range s.use {
		if c == nil || !c.writable(t) {
			continue
		}
		if c.relay == nil && s.ask.tries > 0 && c.unanswered > 0 && c.state == good {
			c.intoDoubt(t, "timeout")
			t.touch(s.peer)
		}
		s.transmitBare(t, c, c.newPing(t, false), 0, 0)
		s.ask.tries++
	}
}

// undone reports whether the peer has seen all chunks, and an outcome or a queued message waits for done to advance.
func (s *Session) undone() bool {
	if s.seen+1 < s.next || s.outstanding.len() == 0 || s.rests() {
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
	if s.ask.at != 0 {
		s.ask = inquiry{at: t.now}
	}
}
