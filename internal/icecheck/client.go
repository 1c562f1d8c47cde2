package icecheck

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/pion/logging"
	"github.com/pion/stun/v4"
	"github.com/pion/turn/v5"
)

// A client is one connection to a server, with at most one allocation.
type client struct {
	turn       *turn.Client
	socket     net.PacketConn
	udp        *serverSocket // nil over TCP
	allocation net.PacketConn
}

// A serverSocket drops the packets that do not come from the server's address, as a NAT would.
type serverSocket struct {
	net.PacketConn
	server netip.AddrPort
	stray  atomic.Pointer[netip.AddrPort] // the source of the last STUN message that was dropped
}

func (s *serverSocket) ReadFrom(packet []byte) (int, net.Addr, error) {
	for {
		n, from, err := s.PacketConn.ReadFrom(packet)
		if err != nil {
			return n, from, err
		}
		source := addressOf(from)
		if source == s.server {
			return n, from, nil
		}
		if stun.IsMessage(packet[:n]) {
			s.stray.Store(&source)
		}
	}
}

func addressOf(udp net.Addr) netip.AddrPort {
	at := udp.(*net.UDPAddr).AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

// listenFor opens a UDP socket on the local address that leads to remote. It fails if there is no route.
func listenFor(remote netip.AddrPort) (net.PacketConn, error) {
	route, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(remote)) // sends nothing
	if err != nil {
		return nil, err
	}
	defer route.Close()
	return net.ListenPacket("udp", netip.AddrPortFrom(addressOf(route.LocalAddr()).Addr(), 0).String())
}

func (a *attempt) connect(ctx context.Context) (*client, *Failure) {
	c := &client{}
	var err error
	if a.uri.Proto == stun.ProtoTypeUDP {
		c.udp = &serverSocket{server: a.address}
		c.udp.PacketConn, err = listenFor(a.address)
		c.socket = c.udp
	} else {
		c.socket, err = a.dialStream(ctx)
	}
	if err != nil {
		return nil, cannotConnect(err)
	}
	c.turn, err = turn.NewClient(&turn.ClientConfig{
		TURNServerAddr: a.address.String(), Username: a.server.Username, Password: a.server.Credential, Conn: c.socket,
		LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled},
	})
	if err == nil {
		err = c.turn.Listen()
	}
	if err != nil {
		c.socket.Close()
		return nil, cannotConnect(err)
	}
	return c, nil
}

func (a *attempt) dialStream(ctx context.Context) (net.PacketConn, error) {
	ctx, cancel := context.WithTimeout(ctx, a.timeout)
	defer cancel()
	dial := new(net.Dialer).DialContext
	if a.uri.IsSecure() {
		dial = (&tls.Dialer{Config: &tls.Config{ServerName: a.uri.Host}}).DialContext
	}
	conn, err := dial(ctx, "tcp", a.address.String())
	if err != nil {
		return nil, err
	}
	return turn.NewSTUNConn(conn), nil
}

func (c *client) bind(ctx context.Context) (netip.AddrPort, error) {
	request := stun.MustBuild(stun.TransactionID, stun.BindingRequest)
	answer, err := c.turn.PerformTransactionWithContext(request, c.turn.TURNServerAddr(), false, ctx)
	if err != nil {
		return netip.AddrPort{}, err
	}
	var code stun.ErrorCodeAttribute
	if code.GetFrom(answer.Msg) == nil {
		return netip.AddrPort{}, &stun.TurnError{StunMessageType: answer.Msg.Type, ErrorCodeAttr: code}
	}
	var mapped stun.XORMappedAddress
	if err := mapped.GetFrom(answer.Msg); err != nil {
		return netip.AddrPort{}, err
	}
	return addressOf(&net.UDPAddr{IP: mapped.IP, Port: mapped.Port}), nil
}

// permit lets packets from peer's IP address through the allocation.
func (c *client) permit(ctx context.Context, peer net.Addr) error {
	stop := context.AfterFunc(ctx, c.turn.Close) // ends the request, which takes no context
	defer stop()
	err := c.turn.CreatePermission(peer)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// close releases the allocation and closes the connection.
func (c *client) close() {
	if c.allocation != nil {
		c.allocation.Close()
	}
	c.turn.Close()
	c.socket.Close()
}
