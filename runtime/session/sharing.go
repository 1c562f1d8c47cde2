package session

const (
	firstSharingPings = 3   // timely PINGs needed at first; the first one may only set the base delay
	laterSharingPings = 5   // timely PINGs needed after the relay has lost
	maxSharingPings   = 10  // value of sharingTest.remaining at which the link counts as shared
	sharingPause      = 100 // ms between two PINGs
)

// sharingTest detects whether the relay shares a bottleneck link with a busy data channel, in which case the relay's
// PINGs wait in the channel's queue. A race would gain nothing on such a link, and would put a second queue in front of
// other sessions. The channel's own delay does not show a shared link, because it also rises when only the channel's
// congestion window is full.
type sharingTest struct {
	remaining uint64 // how many more PINGs must be answered in time; a late answer adds two
	next      uint64 // when the next PING is due
	nonce     uint32 // nonce of the last PING
}

func newSharingTest(lost bool) sharingTest {
	if lost {
		return sharingTest{remaining: laterSharingPings}
	}
	return sharingTest{remaining: firstSharingPings}
}

func (s *sharingTest) probe(v *env, relay *relayPath) {
	if v.now >= s.next && !relay.socket.blocked {
		s.nonce = relay.path.newPing(v, false)
		s.next = max(v.now+v.numbers.Lease, relay.pausedUntil)
		relay.path.transmitPing(v, s.nonce, 0)
	}
}

func (s *sharingTest) answered(v *env, pt *path, p ping) {
	if pt.channel != nil || p.nonce != s.nonce || s.remaining == 0 {
		return
	}
	s.next = p.at + sharingPause
	channel, _ := pt.peer.racePaths()
	if channel == nil {
		return
	}
	f := &channel.path.flight
	queue := max(f.ackTime.mean8/8, f.Base+v.numbers.Standing) - f.Base
	switch {
	case v.now-p.at >= pt.flight.Base+queue/2: // a smaller delay is jitter
		s.remaining += 2
	case f.LateRounds < 2 && v.now >= f.since+f.Base+queue/2: // a timely answer proves nothing while the queue drains
		s.remaining--
	}
}
