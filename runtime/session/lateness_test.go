package session

import "testing"

// An overloaded node has to answer each repeat, so they must become rarer while it is silent.
func TestRepeatsOnASilentRelayBackOff(t *testing.T) {
	for name, reconnects := range map[string]bool{"message": false, "restart probe": true} {
		p := newPair(t)
		p.post(0, 1, 100)
		p.until(p.now + 5000)
		if reconnects {
			p.sides[0].Advance(p.now)
			p.sides[0].RelayOpened(relayStub)
			p.sides[0].HandleNamed(relayStub, 5, p.urls[1])
		}
		p.dead[relayStub] = true
		before := p.sent[relayStub]
		p.post(0, 2, 100)
		p.until(p.now + 16_000)
		// The timeouts come after 1, 3, 7 and 15 s. Before the first, there are the message and two PINGs at most.
		if frames := p.sent[relayStub] - before; frames > 7 {
			t.Errorf("%s: %d frames in 16 s", name, frames)
		}
		p.dead[relayStub] = false
		p.until(p.now + 8000)
		if len(p.got[1]) != 2 {
			t.Errorf("%s: %d of 2 messages arrived", name, len(p.got[1]))
		}
	}
}

// Two ends that wait for each other would otherwise double the PINGs that an overloaded one must handle.
func TestAPingIsReturnedOnlyOnARelayThatWasPrompt(t *testing.T) {
	for delay, want := range map[uint64]bool{40: true, 2000: false} {
		p := newPair(t)
		p.delay[relayStub] = delay
		p.post(0, 1, 100)
		p.until(p.now + 20_000)
		p.dead[relayStub] = true
		p.post(0, 2, 100)
		p.until(p.now + 10_000)
		table := p.sides[0]
		if got := table.peers[p.urls[1]].relays[0].mayHaveLostNotice(table); got != want {
			t.Errorf("after a delay of %d ms: %v", delay, got)
		}
	}
}
