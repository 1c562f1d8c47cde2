package p2p

import (
	"net"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/stubs"
)

func TestAConnectionUsesServersThatAreNamedAfterTheDial(t *testing.T) {
	server, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	a, b := newSide(t, nil), newSide(t, nil)
	defer a.endpoint.Close()
	defer b.endpoint.Close()

	a.endpoint.ExpectICEServers()
	begun := make(chan struct{})
	a.endpoint.Dial(b.runtime, 1, func(e stubs.Event) {
		if c, ok := e.(stubs.Changed); ok && c.Status == stubs.InProgress {
			close(begun)
		}
	})
	<-begun
	a.endpoint.SetICEServers([]stubs.ICEServer{{URLs: []string{"stun:" + server.LocalAddr().String()}}})
	server.SetReadDeadline(time.Now().Add(timeouts.Scale(20 * time.Second)))
	if _, _, err := server.ReadFrom(make([]byte, 1500)); err != nil {
		t.Errorf("the STUN server was never asked: %v", err)
	}
}
