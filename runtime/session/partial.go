package session

// dropPartial frees incomplete messages. The session continues as after a restore, so the peer sends them again.
func (s *Session) dropPartial(v *env) {
	if s.in.open.begun || s.in.buffer.count > 0 {
		s.in.continueAfter(v, s.in.rinc, s.in.handedOver())
		s.restoreSending(v)
		v.work.touch(s.peer)
	}
}

// partialBytes returns the size of the incomplete messages held for the peer.
func (p *peer) partialBytes() (n int) {
	for _, s := range p.sessions {
		n += s.in.open.size + s.in.bufferCost
	}
	return n
}

// limitPartial is called when p has left. It frees the incomplete messages from p if those from all departed peers
// exceed Numbers.Largest. That allowance lets a transfer resume after a reconnect, and keeps senders that never return
// from filling the memory.
func (x *peerIndex) limitPartial(p *peer) {
	if p.partialBytes() == 0 {
		return
	}
	total := 0
	for _, other := range x.byURL {
		if other.gone {
			total += other.partialBytes()
		}
	}
	if total > x.numbers.Largest {
		for _, s := range p.sessions {
			s.dropPartial(x.env)
		}
	}
}
