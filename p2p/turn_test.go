package p2p

import (
	"bytes"
	"net"
	"testing"
	"testing/synctest"

	"github.com/pion/transport/v5/vnet"
	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// startTURN runs pion's TURN server on the virtual network. Loopback is too short a path for extra connections.
func startTURN(t *testing.T, router *vnet.Router) (*turn.Server, []stubs.ICEServer) {
	t.Helper()
	const ip = "10.0.0.3"
	host := addHost(t, router, ip)
	socket, err := host.ListenPacket("udp4", ip+":3478")
	testbed.Check(t, err)
	server, err := turn.NewServer(turn.ServerConfig{
		Realm: "a.example",
		AuthHandler: func(request *turn.RequestAttributes) (string, []byte, bool) {
			return request.Username, turn.GenerateAuthKey(request.Username, request.Realm, "secret"), true
		},
		PacketConnConfigs: []turn.PacketConnConfig{{
			PacketConn: socket,
			RelayAddressGenerator: &turn.RelayAddressGeneratorStatic{
				RelayAddress: net.ParseIP(ip), Address: ip, Net: host,
			},
		}},
	})
	testbed.Check(t, err)
	t.Cleanup(func() { testbed.Check(t, server.Close()) })
	return server, []stubs.ICEServer{{URLs: []string{"turn:" + ip + ":3478"}, Username: "a", Credential: "secret"}}
}

func TestAPathThroughTURNHasAtMostFourConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router := newRouter(t)
		server, servers := startTURN(t, router)
		x := newTransferOn(t, router, servers, func(o *Options) { o.RelayOnly = true }, defaults)
		x.until(t, "three extra connections", true, func() bool {
			if count := len(extrasOf(x.a)); count > 3 {
				t.Fatalf("the sender has opened %d extra connections", count)
			}
			return len(liveExtras(x.a)) == 3 && len(liveExtras(x.b)) == 3
		})
		if count := server.AllocationCount(); count != 4 {
			t.Errorf("the TURN server has %d allocations, want 4", count)
		}
		if accepted := x.offer(1, false); accepted != 0 {
			t.Error("the receiver accepted a fifth connection")
		}
		x.until(t, "all frames", false, x.allArrived)
	})
}

// The peer's packets do not show that they come from a TURN server. Only its signal does, and they can overtake it.
func TestTURNIsRecognizedWhenThePeersCandidateComesLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		router := newRouter(t)
		_, servers := startTURN(t, router)
		a := newSideOn(t, router, "10.0.0.1", func(*Options) {})
		b := newSideOn(t, router, "10.0.0.2", func(o *Options) { o.RelayOnly = true })
		b.endpoint.SetICEServers(servers)
		a.other, b.other = b, a
		held := make(chan message.Envelope, 1)
		b.filter = func(m *message.Envelope) bool {
			hasRelayCandidate := bytes.Contains(m.Body, []byte("typ relay"))
			if hasRelayCandidate {
				held <- *m
			}
			return !hasRelayCandidate
		}
		testbed.Check(t, router.Start())
		t.Cleanup(func() {
			a.endpoint.Close()
			b.endpoint.Close()
			testbed.Check(t, router.Stop())
		})

		stub, _ := join(t, a, b, func(stubs.Event) {}, func(stubs.Event) {})
		if stats, _ := stub.Stats(); stats.Remote != "prflx" {
			t.Fatalf("the packets did not overtake the signal: %+v", stats)
		}
		_, err := a.endpoint.Receive(<-held)
		testbed.Check(t, err)
		if !stub.UsesTURN() {
			t.Error("the connection is not reported to use TURN")
		}
	})
}
