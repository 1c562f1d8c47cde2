package p2p

import (
	"net"

	"github.com/pion/transport/v5"
	"github.com/pion/transport/v5/stdnet"
)

// systemNet is the system's network, with UDP read buffers that hold a whole SCTP window. A peer sends a window in
// bursts that overflow the default buffer, and SCTP takes each dropped packet for congestion.
type systemNet struct{ *stdnet.Net }

func newSystemNet() systemNet { return systemNet{&stdnet.Net{}} }

// Interfaces lists the current interfaces. All connections share one systemNet, so a stored list would hide a change
// of network from them.
func (systemNet) Interfaces() ([]*transport.Interface, error) {
	current, err := stdnet.NewNet()
	if err != nil {
		return nil, err
	}
	return current.Interfaces()
}

// ListenUDP opens the socket of a host or server-reflexive candidate.
func (n systemNet) ListenUDP(network string, local *net.UDPAddr) (transport.UDPConn, error) {
	socket, err := n.Net.ListenUDP(network, local)
	if err != nil {
		return nil, err
	}
	enlargeReadBuffer(socket)
	return socket, nil
}

// ListenPacket opens the socket to a TURN server.
func (n systemNet) ListenPacket(network, local string) (net.PacketConn, error) {
	socket, err := n.Net.ListenPacket(network, local)
	if udp, ok := socket.(*net.UDPConn); ok {
		enlargeReadBuffer(udp)
	}
	return socket, err
}

// enlargeReadBuffer asks for a buffer of receiveBuffer bytes. Linux grants at most net.core.rmem_max, and other systems
// may refuse. The socket then works with a smaller buffer.
func enlargeReadBuffer(socket transport.UDPConn) { _ = socket.SetReadBuffer(receiveBuffer) }
