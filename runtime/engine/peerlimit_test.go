package engine

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

var anyPeerMayConnect = &PolicyGiven{Job: 1, Rules: `{"peer":{"rules":[{"decision":true}]}}`}

func TestOffersAreAcceptedUpTo64Connections(t *testing.T) {
	e, _, _ := New(Config{Runtime: self, Seed: 1, Direct: true})
	e.Step(0, anyPeerMayConnect, &StubChanged{Stub: 1, Status: StatusLive})
	accepted := 0
	for i := range 70 {
		now := Instant(i) * 6001 // just under ten a minute
		peer := address.MustParse(fmt.Sprintf("runtime://%s/peer%d", self.Domain(), i))
		var stub uint64
		for _, effect := range e.Step(now, &SignalReceived{Peer: peer, Kind: "offer", Attempt: 1}) {
			if answer, ok := effect.(*AnswerPeer); ok {
				stub = answer.Stub
			}
		}
		if stub != 0 {
			accepted++
			e.Step(now, &StubChanged{Stub: stub, Status: StatusLive})
		}
	}
	if accepted != 64 {
		t.Errorf("accepted %d offers", accepted)
	}
}
