package session

import (
	"testing"

	"github.com/hyroute/hyroute/runtime/frame"
)

func withoutNewestFeature(t *testing.T, a *Transmit) []byte {
	size := 0
	for _, part := range a.Parts {
		size += part.Length
	}
	var h frame.Header
	if err := h.Read(a.Head, size+a.Pad); err != nil {
		t.Fatal(err)
	}
	h.Hello.Features &^= 1 << 4
	head, err := h.Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	return head
}

func TestAnOutdatedPeerIsRefusedAndReportedOnce(t *testing.T) {
	c := newClientWorld(t, DefaultNumbers())
	c.outdated = c.addClient()
	for range 2 {
		if got := c.ask(c.outdated, ""); got.Outcome != PeerForbidden {
			t.Errorf("got %+v", got)
		}
	}
	if c.arrived[c.backend] > 0 || c.resets[c.backend] != 1 {
		t.Errorf("%d messages arrived, with %d reports", c.arrived[c.backend], c.resets[c.backend])
	}
	if got := c.ask(c.addClient(), ""); got.Outcome != Delivered {
		t.Errorf("a current client got %+v", got)
	}
}

func TestAServerLeavesTheRefusalOfAnOutdatedPeerToItsNode(t *testing.T) {
	c := newClientWorld(t, DefaultNumbers())
	c.backend.Serve(serverStub)
	c.outdated = c.addClient()
	if got := c.ask(c.outdated, ""); got != (Settled{}) || c.arrived[c.backend] > 0 || c.resets[c.backend] == 0 {
		t.Errorf("got %+v; %d messages arrived, with %d reports", got, c.arrived[c.backend], c.resets[c.backend])
	}
}
