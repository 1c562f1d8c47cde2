package turn

import (
	"net"
	"net/netip"
	"sync"
	"time"
)

// addressesMaxAge is how long a list of the host's addresses is used. Floating and temporary addresses come and go
// while the server runs.
const addressesMaxAge = time.Second

// hostAddresses knows the addresses at which a packet would reach a program on this host.
type hostAddresses struct {
	list func() ([]net.Addr, error) // net.InterfaceAddrs, except in tests

	mu       sync.Mutex
	listedAt time.Time
	known    map[netip.Addr]bool
}

func (h *hostAddresses) contains(ip netip.Addr) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.listedAt) >= addressesMaxAge {
		h.refresh()
	}
	return h.known[ip]
}

// refresh lists the addresses again. After an error, the previous list stays.
func (h *hostAddresses) refresh() {
	h.listedAt = time.Now()
	all, err := h.list()
	if err != nil {
		return
	}
	h.known = map[netip.Addr]bool{}
	for _, a := range all {
		prefix, err := netip.ParsePrefix(a.String())
		if err != nil {
			continue
		}
		for _, ip := range receivedAt(prefix) {
			h.known[ip] = true
		}
	}
}

// receivedAt returns an interface's address, and the broadcast or anycast addresses of its network, at which the host
// also receives packets.
func receivedAt(prefix netip.Prefix) []netip.Addr {
	ip := prefix.Addr()
	if ip.BitLen()-prefix.Bits() < 2 { // a point-to-point link has no such addresses
		return []netip.Addr{ip.Unmap()}
	}
	network := prefix.Masked().Addr()
	if ip.Is6() {
		return []netip.Addr{ip.Unmap(), network}
	}
	broadcast := ip.As4()
	for i, mask := range net.CIDRMask(prefix.Bits(), 32) {
		broadcast[i] |= ^mask
	}
	return []netip.Addr{ip, network, netip.AddrFrom4(broadcast)}
}
