package session

// inquiry is the timer that polls the peer for done after it has seen all chunks.
type inquiry struct {
	at    uint64 // when the next PING is due; 0: not polling
	tries uint64
}

// inquire sends a PING if the peer has seen all chunks but done does not advance. The acknowledgement may have been
// lost with a path. Seen chunks are not retransmitted, so the outcomes and the window would otherwise stall forever.
// The interval doubles, because a listener may simply be slow.
func (tx *transmitter) inquire(v *env) {
	if !tx.awaitsDone() {
		tx.stopInquiry()
		return
	}
	pause := min(tx.rtoLength(v)<<min(tx.inquiry.tries, 16), v.numbers.MaxRTO)
	if tx.inquiry.at == 0 {
		tx.inquiry.at = v.now + pause
		return
	}
	if v.now < tx.inquiry.at {
		return
	}
	tx.inquiry.at = v.now + pause
	for _, pt := range tx.use {
		if pt == nil || !pt.writable(v) {
			continue
		}
		if pt.channel != nil && tx.inquiry.tries > 0 && pt.unanswered > 0 && pt.state == good {
			pt.intoDoubt(v, "timeout")
			v.work.touch(tx.session.peer)
		}
		tx.session.transmitBare(v, pt, bareFrame{ping: pt.newPing(v, false)})
		tx.inquiry.tries++
	}
}

// awaitsDone reports whether the peer has seen all chunks, and an outcome or a queued message waits for done to
// advance.
func (tx *transmitter) awaitsDone() bool {
	if tx.out.seen+1 < tx.out.next || tx.out.outstanding.len() == 0 || tx.session.suspended() {
		return false
	}
	return tx.out.awaited()
}

// inquireNow makes a pending inquiry or restart probe due at once, because its answer may have been lost with a path.
func (tx *transmitter) inquireNow(v *env) {
	tx.out.probe.resetTimer()
	if tx.inquiry.at != 0 {
		tx.inquiry = inquiry{at: v.now}
	}
}

func (tx *transmitter) stopInquiry() { tx.inquiry = inquiry{} }
