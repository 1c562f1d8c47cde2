package turn

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// The further addresses of the host in the namespace. Clients use 127.0.0.1 and ::1, and the system would answer from
// those.
const (
	second4, third4 = "10.9.0.2", "10.9.0.3"
	second6, third6 = "fd00:9::2", "fd00:9::3"
)

// enterNamespace runs the test again in a network namespace of its own, and reports whether the caller is that run.
func enterNamespace(t *testing.T) (inside bool) {
	const variable = "HYROUTE_TEST_IN_NAMESPACE"
	if os.Getenv(variable) != "" {
		return true
	}
	tier.Integration(t)
	script := `PATH=$PATH:/usr/sbin; ip link set lo up`
	for _, ip := range []string{second4, third4, second6 + " nodad", third6 + " nodad"} {
		script += " && ip address add " + ip + " dev lo"
	}
	namespace := []string{"--map-root-user", "--net", "sh", "-c", script + ` && exec "$@"`, "sh"}
	out, err := exec.Command("unshare", append(namespace, "true")...).CombinedOutput()
	if err != nil {
		tier.Unsupported(t, "no network namespace: %v: %s", err, out)
	}
	test := exec.CommandContext(t.Context(), "unshare", append(namespace, os.Args[0], "-test.run=^"+t.Name()+"$")...)
	test.Env = append(os.Environ(), variable+"=1")
	out, err = test.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	return false
}

// loopbackFor returns the loopback address of an address's IP version.
func loopbackFor(at netip.AddrPort) *net.UDPAddr {
	if at.Addr().Is4() {
		return &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	}
	return &net.UDPAddr{IP: net.IPv6loopback}
}

// dialAt returns a connected socket to a server's port at ip. Like a NAT, it accepts packets only from there.
func dialAt(t *testing.T, ip string, server net.Addr) net.Conn {
	at := netip.AddrPortFrom(netip.MustParseAddr(ip), server.(*net.UDPAddr).AddrPort().Port())
	socket, err := net.DialUDP("udp", loopbackFor(at), net.UDPAddrFromAddrPort(at))
	testbed.Check(t, err)
	t.Cleanup(func() { socket.Close() })
	return socket
}

func expectBinding(t *testing.T, socket net.Conn) {
	t.Helper()
	c := &rawClient{t: t, socket: socket}
	if answer := c.request(stun.MethodBinding); answer.Type != stun.BindingSuccess {
		t.Errorf("%v answers %v", socket.RemoteAddr(), answer)
	}
}

func TestSTUNAnswersFromTheAddressThatWasAsked(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	for network, asked := range map[string][]string{
		"udp": {second4, second6, third4, third6, second4}, "udp4": {second4, third4}, "udp6": {second6, third6},
	} {
		socket, err := net.ListenPacket(network, ":0")
		testbed.Check(t, err)
		defer socket.Close()
		go new(STUN).Serve(socket)
		for _, ip := range asked {
			expectBinding(t, dialAt(t, ip, socket.LocalAddr()))
		}
	}
}

func TestTURNSendsFromTheAddressesThatOthersKnow(t *testing.T) {
	if !enterNamespace(t) {
		return
	}
	for name, test := range map[string]struct{ advertised, asked, relayedFrom string }{
		"IPv4":                  {second4, second4, second4},
		"IPv6":                  {second6, second6, second6},
		"another address asked": {second4, third4, second4},
		"behind a NAT":          {"203.0.113.7", third4, third4},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t, func(c *Config) {
				c.Listen = ":0"
				c.IP = netip.MustParseAddr(test.advertised)
				c.Private = true
			})
			client := allocateRawOn(t, s, dialAt(t, test.asked, s.Addr()))
			peer, err := net.ListenUDP("udp", loopbackFor(netip.AddrPortFrom(s.ip, 0)))
			testbed.Check(t, err)
			defer peer.Close()

			client.relay("outbound", peer.LocalAddr().(*net.UDPAddr).AddrPort())
			packet := make([]byte, 1500)
			peer.SetReadDeadline(time.Now().Add(timeouts.Short))
			_, relayed, err := peer.ReadFromUDPAddrPort(packet)
			if err != nil || relayed.Addr().String() != test.relayedFrom {
				t.Fatalf("the peer got a packet from %v (%v), want %s", relayed, err, test.relayedFrom)
			}

			expectBinding(t, dialAt(t, "127.0.0.2", s.Addr())) // the latest request is now another client's
			writePacket(t, peer, "back", net.UDPAddrFromAddrPort(relayed))
			client.socket.SetReadDeadline(time.Now().Add(timeouts.Short))
			n, err := client.socket.Read(packet)
			if err != nil || string(packet[4:n]) != "back" {
				t.Errorf("the client got %q (%v)", packet[:n], err)
			}
		})
	}
}
