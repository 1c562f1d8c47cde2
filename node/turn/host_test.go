package turn

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func interfaces(networks ...string) func() ([]net.Addr, error) {
	return func() (all []net.Addr, err error) {
		for _, text := range networks {
			ip, network, err := net.ParseCIDR(text)
			if err != nil {
				return nil, err
			}
			all = append(all, &net.IPNet{IP: ip, Mask: network.Mask})
		}
		return all, nil
	}
}

func TestAnAddressThatTheHostGainsIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDestinations(loopback, false)
		d.host.list = interfaces()
		floating := netip.MustParseAddr("198.41.0.9")
		if !d.packet(floating) {
			t.Error("another host's address is refused")
		}
		failing := func() ([]net.Addr, error) { return nil, errors.New("too many open files") }
		for i, list := range []func() ([]net.Addr, error){interfaces("198.41.0.9/32"), failing} {
			d.host.list = list
			time.Sleep(addressesMaxAge)
			if d.packet(floating) {
				t.Errorf("list %d: the host's new address is reached", i)
			}
		}
	})
}

// A rawClient sends single TURN messages, so that a test chooses between a Send indication and a channel.
type rawClient struct {
	t      *testing.T
	socket net.Conn
	login  []stun.Setter
}

func allocateRaw(t *testing.T, s *Server) *rawClient {
	socket, err := net.Dial("udp", s.Addr().String())
	testbed.Check(t, err)
	t.Cleanup(func() { socket.Close() })
	return allocateRawOn(t, s, socket)
}

func allocateRawOn(t *testing.T, s *Server, socket net.Conn) *rawClient {
	c := &rawClient{t: t, socket: socket}
	udp := stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{17, 0, 0, 0}}
	var nonce stun.Nonce
	testbed.Check(t, nonce.GetFrom(c.request(stun.MethodAllocate, udp)))
	issued, _ := s.Issue("raw")
	key := turn.GenerateAuthKey(issued.Username, "a.example", issued.Credential)
	c.login = []stun.Setter{
		stun.NewUsername(issued.Username), stun.NewRealm("a.example"), nonce, stun.MessageIntegrity(key),
	}
	c.request(stun.MethodAllocate, udp)
	return c
}

func (c *rawClient) write(kind stun.MessageType, attributes ...stun.Setter) {
	message := stun.MustBuild(append([]stun.Setter{stun.TransactionID, kind}, attributes...)...)
	_, err := c.socket.Write(message.Raw)
	testbed.Check(c.t, err)
}

func (c *rawClient) request(method stun.Method, attributes ...stun.Setter) *stun.Message {
	c.t.Helper()
	c.write(stun.NewType(method, stun.ClassRequest), append(attributes, c.login...)...)
	packet := make([]byte, 1500)
	c.socket.SetReadDeadline(time.Now().Add(timeouts.Short))
	n, err := c.socket.Read(packet)
	testbed.Check(c.t, err)
	response := &stun.Message{Raw: packet[:n]}
	testbed.Check(c.t, response.Decode())
	if c.login != nil && response.Type.Class != stun.ClassSuccessResponse {
		c.t.Fatalf("%v: %v", method, response)
	}
	return response
}

// relay sends a packet by a Send indication and another through a channel, and waits until both are handled.
func (c *rawClient) relay(text string, to netip.AddrPort) {
	peer := peerAddress(to)
	c.request(stun.MethodCreatePermission, peer)
	data := stun.RawAttribute{Type: stun.AttrData, Value: []byte(text)}
	c.write(stun.NewType(stun.MethodSend, stun.ClassIndication), peer, data)
	channel := stun.RawAttribute{Type: stun.AttrChannelNumber, Value: []byte{0x40, 0, 0, 0}}
	c.request(stun.MethodChannelBind, channel, peer)
	_, err := c.socket.Write(append([]byte{0x40, 0, 0, byte(len(text))}, text...))
	testbed.Check(c.t, err)
	c.request(stun.MethodRefresh) // the server handles the messages of one socket in order
}

type peerAddress netip.AddrPort

func (p peerAddress) AddTo(m *stun.Message) error {
	at := netip.AddrPort(p)
	return stun.XORMappedAddress{IP: at.Addr().AsSlice(), Port: int(at.Port())}.AddToAs(m, stun.AttrXORPeerAddress)
}

func TestOtherProgramsInThePortRangeAreNotReached(t *testing.T) {
	for name, addresses := range map[string]struct{ bound, advertised string }{
		"IPv4":         {"127.0.0.1", "127.0.0.1"},
		"IPv6":         {"::1", "::1"},
		"mapped":       {"127.0.0.1", "::ffff:127.0.0.1"},
		"behind a NAT": {"127.0.0.1", behindNAT.String()},
	} {
		t.Run(name, func(t *testing.T) {
			advertised := netip.MustParseAddr(addresses.advertised)
			program, err := net.ListenUDP("udp", &net.UDPAddr{IP: advertised.AsSlice()})
			if err != nil {
				t.Skipf("this host lacks the address: %v", err)
			}
			defer program.Close()
			at := program.LocalAddr().(*net.UDPAddr).AddrPort()
			// With Private the packets arrive, which shows that the client does send them.
			for _, private := range []bool{false, true} {
				s := start(t, func(c *Config) {
					c.Listen = net.JoinHostPort(addresses.bound, "0")
					c.IP = advertised
					c.Ports = PortRange{1024, 65535}
					c.Private = private
				})
				allocateRaw(t, s).relay("relay it", at)
				if private {
					expectPacket(t, program, "relay it", nil)
					expectPacket(t, program, "relay it", nil)
				}
				writePacket(t, program, "directly", program.LocalAddr())
				expectPacket(t, program, "directly", nil)
			}
		})
	}
}
