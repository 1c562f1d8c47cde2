package p2p

import (
	"net"
	"testing"
	"testing/synctest"

	"github.com/pion/transport/v5/vnet"
	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/testbed"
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
