package icecheck

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// brief is the timeout of a check that is meant to get no answer.
const brief = time.Second

func listen(t *testing.T) net.PacketConn {
	socket, err := net.ListenPacket("udp4", "127.0.0.1:0")
	testbed.Check(t, err)
	t.Cleanup(func() { socket.Close() })
	return socket
}

// misdirected answers from another socket than the one that it reads.
type misdirected struct {
	net.PacketConn
	other net.PacketConn
}

func (m misdirected) WriteTo(packet []byte, to net.Addr) (int, error) {
	return m.other.WriteTo(packet, to)
}

// startServer runs a TURN server on socket whose allocations claim to be at relayed.
func startServer(t *testing.T, socket net.PacketConn, relayed string, change func(*turn.ServerConfig)) Server {
	config := turn.ServerConfig{
		Realm: "a.example",
		AuthHandler: func(r *turn.RequestAttributes) (string, []byte, bool) {
			return r.Username, turn.GenerateAuthKey(r.Username, r.Realm, "password"), true
		},
		PacketConnConfigs: []turn.PacketConnConfig{{
			PacketConn: socket,
			RelayAddressGenerator: &turn.RelayAddressGeneratorStatic{
				RelayAddress: net.ParseIP(relayed), Address: "127.0.0.1",
			},
		}},
	}
	if change != nil {
		change(&config)
	}
	server, err := turn.NewServer(config)
	testbed.Check(t, err)
	t.Cleanup(func() { server.Close() })
	return Server{URLs: []string{"turn:" + socket.LocalAddr().String()}, Username: "ann", Credential: "password"}
}

func TestCauses(t *testing.T) {
	for _, test := range []struct {
		cause, says string
		timeout     time.Duration
		server      func(*testing.T) Server
	}{
		{"bad-url", "not a STUN or TURN URL", brief, func(*testing.T) Server { return Server{URLs: []string{"x:y"}} }},
		{"no-answer", "UDP port", brief, func(t *testing.T) Server {
			return Server{URLs: []string{"stun:" + listen(t).LocalAddr().String()}}
		}},
		{"wrong-source", "a NAT drops", brief, func(t *testing.T) Server {
			return startServer(t, misdirected{listen(t), listen(t)}, "127.0.0.1", nil)
		}},
		{"credentials", "--ice-secret", timeouts.Short, func(t *testing.T) Server {
			server := startServer(t, listen(t), "127.0.0.1", nil)
			server.Credential = "another"
			return server
		}},
		{"quota", "486", timeouts.Short, func(t *testing.T) Server {
			return startServer(t, listen(t), "127.0.0.1", func(c *turn.ServerConfig) {
				c.QuotaHandler = func(string, string, net.Addr) bool { return false }
			})
		}},
		{"no-data", "firewall", brief, func(t *testing.T) Server {
			return startServer(t, listen(t), "127.0.0.2", nil) // the allocation does not listen there
		}},
	} {
		t.Run(test.cause, func(t *testing.T) {
			t.Parallel()
			result := Check(t.Context(), []Server{test.server(t)}, test.timeout)[0][0]
			failure := result.Failure
			if result.OK || failure.Cause != test.cause || !strings.Contains(failure.Text+failure.Remedy, test.says) {
				t.Errorf("got %+v, %+v", result, failure)
			}
		})
	}
}

func TestAPublicServerMustGiveAPublicAddress(t *testing.T) {
	server := startServer(t, listen(t), "127.0.0.1", nil)
	a := attempt{server: server, timeout: timeouts.Short, result: Result{URL: server.URLs[0]}}
	ips, _ := a.resolve(t.Context())
	a.address = netip.AddrPortFrom(ips[0].Unmap(), uint16(a.uri.Port))
	c, _ := a.connect(t.Context())
	defer c.close()
	a.address = netip.MustParseAddrPort("203.0.113.7:3478") // nothing is sent there, as the client is connected
	if failure := a.relay(t.Context(), c); failure == nil || failure.Cause != "private-relay" {
		t.Errorf("got %+v", failure)
	}
}
