package turn

import (
	"bytes"
	"net"
	"net/netip"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
)

// A source is the local address from which packets are sent. On a socket that is bound to all addresses, the system
// would choose the host's first one, and a NAT drops an answer from another address than the one that it asked.
// The zero source leaves the choice to the system.
type source struct {
	ip      netip.Addr
	control []byte // the control message that selects ip
}

func newSource(ip netip.Addr) source {
	ip = ip.Unmap()
	switch {
	case ip.Is4(): // also on a dual-stack socket
		return source{ip, (&ipv4.ControlMessage{Src: ip.AsSlice()}).Marshal()}
	case ip.Is6():
		return source{ip, (&ipv6.ControlMessage{Src: ip.AsSlice()}).Marshal()}
	}
	return source{}
}

// write sends a packet from the source. If the system refuses, as when a floating address has moved to another host,
// the packet leaves from the system's choice.
func (s source) write(socket *net.UDPConn, packet []byte, to netip.AddrPort) (int, error) {
	if len(s.control) > 0 {
		n, _, err := socket.WriteMsgUDPAddrPort(packet, s.control, to)
		if err == nil {
			return n, nil
		}
	}
	return socket.WriteToUDPAddrPort(packet, to)
}

// A requestReader reads packets together with the source for their answers. It is for one goroutine.
type requestReader struct {
	socket  *net.UDPConn
	is4     bool
	control []byte // buffer; nil if the socket has one address, or the system does not report destinations

	// Most packets come to the same address as the one before, and are not parsed again.
	lastControl []byte
	last        source
}

func newRequestReader(socket *net.UDPConn) *requestReader {
	bound := socket.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
	r := &requestReader{socket: socket, is4: bound.Is4()}
	if !bound.IsUnspecified() {
		return r
	}
	var err error
	if r.is4 {
		r.control = ipv4.NewControlMessage(ipv4.FlagDst)
		err = ipv4.NewPacketConn(socket).SetControlMessage(ipv4.FlagDst, true)
	} else {
		r.control = ipv6.NewControlMessage(ipv6.FlagDst)
		err = ipv6.NewPacketConn(socket).SetControlMessage(ipv6.FlagDst, true)
	}
	if err != nil {
		r.control = nil
	}
	return r
}

func (r *requestReader) read(packet []byte) (n int, from netip.AddrPort, answerFrom source, err error) {
	if r.control == nil {
		n, from, err = r.socket.ReadFromUDPAddrPort(packet)
		return n, from, source{}, err
	}
	n, length, _, from, err := r.socket.ReadMsgUDPAddrPort(packet, r.control)
	if err != nil {
		return 0, from, source{}, err
	}
	if control := r.control[:length]; !bytes.Equal(control, r.lastControl) {
		r.lastControl = append(r.lastControl[:0], control...)
		r.last = newSource(r.destination(control))
	}
	return n, from, r.last, nil
}

// destination returns the address that a packet was sent to, or the zero address if its control message names none.
func (r *requestReader) destination(control []byte) netip.Addr {
	var ip net.IP
	if r.is4 {
		var m ipv4.ControlMessage
		_ = m.Parse(control) // an error leaves Dst empty
		ip = m.Dst
	} else {
		var m ipv6.ControlMessage
		_ = m.Parse(control)
		ip = m.Dst
	}
	to, _ := netip.AddrFromSlice(ip)
	return to
}
