package turn

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// behindNAT stands for the address of a NAT that does not hairpin: the server's sockets do not listen at it.
var behindNAT = netip.MustParseAddr("127.0.0.2")

func allocateBehindNAT(t *testing.T, s *Server, user string) net.PacketConn {
	t.Helper()
	s.urls = []string{"turn:" + s.Addr().String()}
	return mustAllocate(t, s, user)
}

func expectPacket(t *testing.T, at net.PacketConn, text string, source net.Addr) {
	t.Helper()
	got := make([]byte, 100)
	at.SetReadDeadline(time.Now().Add(timeouts.Short))
	n, from, err := at.ReadFrom(got)
	if err != nil || string(got[:n]) != text || source != nil && from.String() != source.String() {
		t.Fatalf("got %q from %v (%v), want %q from %v", got[:n], from, err, text, source)
	}
}

func writePacket(t *testing.T, from net.PacketConn, text string, to net.Addr) {
	t.Helper()
	if _, err := from.WriteTo([]byte(text), to); err != nil {
		t.Fatal(err)
	}
}

func TestAllocationsMeetBehindANATWithoutHairpin(t *testing.T) {
	s := start(t, func(c *Config) { c.IP = behindNAT })
	a, b := allocateBehindNAT(t, s, "a"), allocateBehindNAT(t, s, "b")
	writePacket(t, b, "permit", b.LocalAddr()) // a permission covers all ports of the address
	expectPacket(t, b, "permit", b.LocalAddr())
	writePacket(t, a, "hello", b.LocalAddr())
	expectPacket(t, b, "hello", a.LocalAddr())
	writePacket(t, b, "reply", a.LocalAddr())
	expectPacket(t, a, "reply", b.LocalAddr())
}

// A program that takes the port of an ended allocation is neither reached nor taken for an allocation.
func TestHairpinIsOnlyForOpenAllocations(t *testing.T) {
	for _, advertised := range []netip.Addr{behindNAT, loopback} {
		checkEndedAllocation(t, advertised)
	}
}

func loopbackRelays(t *testing.T, advertised netip.Addr, ports PortRange) *relays {
	s := start(t, nil)
	return newRelays(advertised, s.listener, ports, newDestinations(advertised, false), s.usage)
}

func checkEndedAllocation(t *testing.T, advertised netip.Addr) {
	ports := PortRange{49152, 65535}
	r := loopbackRelays(t, advertised, ports)
	open := func() (net.PacketConn, net.Addr) {
		for port := ports.First; port < ports.Last; port++ {
			if socket, at, err := r.open("udp4", port); err == nil {
				t.Cleanup(func() { socket.Close() })
				return socket, at
			}
		}
		t.Fatal("no free port")
		return nil, nil
	}
	allocation, _ := open()
	closed, publicAddress := open()
	closed.Close()
	program, err := net.ListenPacket("udp4", closed.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()

	allocation.WriteTo([]byte("through the server"), publicAddress) // an error is as good as a loss
	writePacket(t, program, "directly", program.LocalAddr())
	expectPacket(t, program, "directly", nil)

	writePacket(t, program, "local", allocation.LocalAddr())
	expectPacket(t, allocation, "local", program.LocalAddr())
}
