package turn

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
)

// reserved lists the networks that netip has no predicate for, and that either are not globally reachable according to
// the IANA special-purpose address registries (RFC 6890) or embed IPv4 addresses. Clients must not reach them through
// the relay, because they can lead to the operator's other hosts or a cloud's metadata service.
var reserved = prefixes(
	"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24",
	"203.0.113.0/24", "240.0.0.0/4",
	"::/96", "64:ff9b::/96", "64:ff9b:1::/48", "100::/64", "2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20",
	"5f00::/16", "fec0::/10",
)

func prefixes(list ...string) (all []netip.Prefix) {
	for _, text := range list {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

// isPrivate reports whether an address is not reachable from the public internet.
func isPrivate(ip netip.Addr) bool {
	return !ip.IsGlobalUnicast() || ip.IsPrivate() || slices.ContainsFunc(reserved, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// destinations decides where relayed packets may be sent, apart from the allocations of this server, which hairpin
// serves.
type destinations struct {
	advertised netip.Addr // may belong to a NAT that forwards its ports to this host
	host       hostAddresses
	private    bool
}

func newDestinations(advertised netip.Addr, private bool) *destinations {
	return &destinations{advertised: advertised, host: hostAddresses{list: net.InterfaceAddrs}, private: private}
}

// permit is a turn.PermissionHandler. A permission covers all ports of an address, and two runtimes that both use this
// server need one for the advertised address. Each packet is therefore checked again.
func (d *destinations) permit(_ net.Addr, peer net.IP) bool {
	ip, ok := netip.AddrFromSlice(peer)
	return ok && (ip.Unmap() == d.advertised || d.address(ip.Unmap()))
}

func (d *destinations) address(ip netip.Addr) bool {
	one := ip.IsGlobalUnicast() || ip.IsLoopback() || ip.IsLinkLocalUnicast() // neither multicast nor unspecified
	return d.private && one || !isPrivate(ip)
}

// packet reports whether a packet that is for no allocation may be sent to an address. Unless private is set, it must
// leave this host, whose other programs may rely on a firewall that the relay would bypass. The port does not matter,
// because such a program may have one within the allocations' range.
func (d *destinations) packet(to netip.Addr) bool {
	ip := to.Unmap()
	if !d.address(ip) {
		return false
	}
	return d.private || ip != d.advertised && !d.host.contains(ip)
}

// ErrNoAddress is returned by PublicIP and Start if no network interface has an address that clients could reach.
var ErrNoAddress = errors.New("turn: found no IP address that clients can reach")

// PublicIP returns the address at which clients can reach this host. It prefers a public address to a private one, and
// then IPv4 to IPv6. It returns ErrNoAddress if there is neither a public nor a private address.
func PublicIP() (netip.Addr, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("turn: list this machine's addresses: %w", err)
	}
	var best netip.Addr
	for _, a := range all {
		prefix, err := netip.ParsePrefix(a.String())
		ip := prefix.Addr().Unmap()
		if err != nil || !ip.IsGlobalUnicast() {
			continue
		}
		if better := best.IsValid() && (isPrivate(ip) && !isPrivate(best) || isPrivate(ip) == isPrivate(best) && (ip.Is6() || best.Is4())); !better {
			best = ip
		}
	}
	if !best.IsValid() {
		return best, ErrNoAddress
	}
	return best, nil
}
