package turn

import (
	"net"
	"net/netip"
	"sync"
)

// hairpin delivers packets between two allocations of this server locally. The public address may belong to a NAT in
// front of the host, and many NATs do not support hairpinning.
type hairpin struct {
	public netip.Addr // the allocations' address as advertised to clients
	local  netip.Addr // the address at which this host reaches the allocations

	mu    sync.RWMutex
	ports map[uint16]bool // of the open allocations
}

// newHairpin takes the advertised address and the address to which the allocations' sockets are bound.
func newHairpin(public, bound netip.Addr) *hairpin {
	h := &hairpin{public: public.Unmap(), local: bound, ports: map[uint16]bool{}}
	switch bound {
	case netip.IPv4Unspecified():
		h.local = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	case netip.IPv6Unspecified():
		h.local = netip.IPv6Loopback()
	}
	return h
}

func (h *hairpin) add(port uint16) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ports[port] = true
}

// remove unregisters an allocation's port. It must be called before the socket is closed.
func (h *hairpin) remove(port uint16) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.ports, port)
}

// deliver sends a packet to the local address if it is for an open allocation, and reports whether it is.
func (h *hairpin) deliver(socket *net.UDPConn, packet []byte, to netip.AddrPort) (isAllocation bool, err error) {
	if to.Addr().Unmap() != h.public {
		return false, nil
	}
	// The lock is held during the write, so that no other local program can take over the port and get the packet.
	h.mu.RLock()
	defer h.mu.RUnlock()
	if !h.ports[to.Port()] {
		return false, nil
	}
	_, err = socket.WriteToUDPAddrPort(packet, netip.AddrPortFrom(h.local, to.Port()))
	return true, err
}

// source returns a packet's source address as the client must see it: the public address if an allocation of this
// server sent the packet, and otherwise from.
func (h *hairpin) source(from netip.AddrPort) netip.AddrPort {
	if from.Addr().Unmap() != h.local {
		return from
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	if h.ports[from.Port()] {
		return netip.AddrPortFrom(h.public, from.Port())
	}
	return from
}
