package turn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"

	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/openfiles"
)

// portAttempts is how many ports are tried for one allocation.
const portAttempts = 256

var errOpenFileLimit = errors.New("turn: the remaining file descriptors are reserved for storage")

// relays opens the sockets of relayed addresses. It is a turn.RelayAddressGenerator.
type relays struct {
	ip       netip.Addr // the address advertised to clients
	listener *listener
	ports    PortRange
	allowed  *destinations
	hairpin  *hairpin
	usage    *usage
}

func newRelays(ip netip.Addr, l *listener, ports PortRange, allowed *destinations, u *usage) *relays {
	r := &relays{ip: ip, listener: l, ports: ports, allowed: allowed, usage: u}
	r.hairpin = newHairpin(ip, r.local())
	return r
}

// Validate always succeeds, because Start has already validated the configuration.
func (r *relays) Validate() error { return nil }

// AllocatePacketConn opens a UDP socket on a port of the configured range.
func (r *relays) AllocatePacketConn(c turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	if (c.Network == "udp4") != r.ip.Is4() {
		r.refused(refusedUnsupported, c.UserID)
		return nil, nil, fmt.Errorf("turn: no %s relay at %s", c.Network, r.ip)
	}
	socket, at, err := r.openInRange(c)
	switch {
	case errors.Is(err, errOpenFileLimit), errors.Is(err, syscall.EMFILE):
		r.refused(refusedOpenFiles, c.UserID)
	case err != nil:
		r.refused(refusedPorts, c.UserID)
	}
	return socket, at, err
}

func (r *relays) refused(reason refusalReason, user string) {
	r.usage.refused(reason, &r.listener.current.Load().client, user)
}

func (r *relays) openInRange(c turn.AllocateListenerConfig) (net.PacketConn, net.Addr, error) {
	if c.RequestedPort != 0 { // the upper port of a reserved pair
		if c.RequestedPort < int(r.ports.First) || c.RequestedPort > int(r.ports.Last) {
			return nil, nil, fmt.Errorf("turn: port %d is outside of %d-%d", c.RequestedPort, r.ports.First,
				r.ports.Last)
		}
		return r.open(c.Network, uint16(c.RequestedPort))
	}
	size := r.ports.size()
	begin := rand.IntN(size)
	var err error
	for try := range min(size, portAttempts) {
		port := r.ports.First + uint16((begin+try)%size)
		socket, at, failed := r.open(c.Network, port)
		if failed == nil {
			return socket, at, nil
		}
		if errors.Is(failed, errOpenFileLimit) {
			return nil, nil, failed
		}
		err = failed
	}
	return nil, nil, fmt.Errorf("turn: no free port in %d-%d: %w", r.ports.First, r.ports.Last, err)
}

func (r *relays) open(network string, port uint16) (net.PacketConn, net.Addr, error) {
	socket, err := net.ListenUDP(network, net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.local(), port)))
	if err != nil {
		return nil, nil, err
	}
	if openfiles.Current().InReserve(socket) {
		socket.Close()
		return nil, nil, errOpenFileLimit
	}
	r.hairpin.add(port)
	return &relay{
		UDPConn: socket, port: port, source: r.source(), allowed: r.allowed, hairpin: r.hairpin, usage: r.usage,
	}, net.UDPAddrFromAddrPort(netip.AddrPortFrom(r.ip, port)), nil
}

// source returns the address from which a new allocation sends, so that peers see the advertised one. If that belongs
// to a NAT, the source is the address to which the NAT has passed the client's request.
func (r *relays) source() source {
	asked := r.listener.current.Load().answerFrom
	switch {
	case !r.local().IsUnspecified():
		return source{}
	case r.allowed.host.contains(r.ip):
		return newSource(r.ip)
	case asked.ip.Is4() == r.ip.Is4():
		return asked
	}
	return source{}
}

// local returns the address that relay sockets bind to: the server's listen address, or the unspecified address if the
// relayed address is of the other IP family.
func (r *relays) local() netip.Addr {
	switch bind := r.listener.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(); {
	case bind.Is4() == r.ip.Is4():
		return bind
	case r.ip.Is4():
		return netip.IPv4Unspecified()
	default:
		return netip.IPv6Unspecified()
	}
}

var errOnlyUDP = errors.New("turn: only UDP is relayed")

// AllocateListener refuses TCP allocations (RFC 6062). Data channels do not need them, and they would let clients open
// connections to any host.
func (r *relays) AllocateListener(c turn.AllocateListenerConfig) (net.Listener, net.Addr, error) {
	r.refused(refusedUnsupported, c.UserID)
	return nil, nil, errOnlyUDP
}

// AllocateConn refuses as AllocateListener does.
func (r *relays) AllocateConn(turn.AllocateConnConfig) (net.Conn, error) { return nil, errOnlyUDP }

// relay is the socket of a relayed address.
type relay struct {
	*net.UDPConn
	port    uint16
	source  source
	allowed *destinations
	hairpin *hairpin
	usage   *usage
	closing sync.Once
}

// WriteTo sends a packet. It silently drops a packet to a forbidden destination.
func (r *relay) WriteTo(packet []byte, to net.Addr) (int, error) {
	u, ok := to.(*net.UDPAddr)
	if !ok {
		return len(packet), nil
	}
	at := netip.AddrPortFrom(u.AddrPort().Addr().Unmap(), u.AddrPort().Port())
	isAllocation, err := r.hairpin.deliver(r.UDPConn, packet, at)
	if err != nil {
		return 0, err
	}
	if isAllocation {
		r.usage.toPeers.Add(uint64(len(packet)))
		return len(packet), nil
	}
	if !r.allowed.packet(at.Addr()) {
		return len(packet), nil
	}
	r.usage.toPeers.Add(uint64(len(packet)))
	return r.source.write(r.UDPConn, packet, at)
}

// ReadFrom reads a packet. For a packet from another allocation it returns that allocation's relayed address, which is
// the address that the client has permitted.
func (r *relay) ReadFrom(packet []byte) (int, net.Addr, error) {
	n, from, err := r.ReadFromUDPAddrPort(packet)
	if err != nil {
		return n, nil, err
	}
	r.usage.fromPeers.Add(uint64(n))
	return n, net.UDPAddrFromAddrPort(r.hairpin.source(from)), nil
}

// Close frees the port. A second call must not unregister another allocation that has taken the port since.
func (r *relay) Close() error {
	r.closing.Do(func() { r.hairpin.remove(r.port) })
	return r.UDPConn.Close()
}
