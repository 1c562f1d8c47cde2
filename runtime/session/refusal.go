package session

// RelayRefused reports that the node has discarded all frames of the stub's latest socket. Sessions that have sent on
// no other return their messages. The others keep theirs, as after any loss.
func (t *Table) RelayRefused(stub uint64) {
	for _, p := range t.peers.behind(stub) {
		if len(p.relays) > 1 || len(p.channels) > 0 || p.hasAnswered() {
			continue
		}
		for _, s := range p.sessions {
			// RelayOpened has started a restart probe in each session that had sent before.
			if !s.out.probe.pending && len(s.handshake.continues) == 0 {
				s.abandon(&t.env, Discarded)
			}
		}
	}
}

// hasAnswered reports whether a frame of the peer has ever arrived. Until then, no data channel carries messages.
func (p *peer) hasAnswered() bool {
	for _, s := range p.sessions {
		if s.handshake.pinc != 0 {
			return true
		}
	}
	return false
}
