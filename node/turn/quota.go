package turn

import (
	"net"
	"net/netip"
	"sync"
)

// quota counts allocations by user and by network. A limit per user is not enough, because anyone can generate new
// keys, while IP addresses are scarce.
type quota struct {
	limits Limits

	mu       sync.Mutex
	users    map[string]int
	networks map[netip.Prefix]int
}

func newQuota(l Limits) *quota {
	return &quota{limits: l, users: map[string]int{}, networks: map[netip.Prefix]int{}}
}

// check returns the quota that forbids another allocation, or "".
func (q *quota) check(user string, from net.Addr) refusalReason {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.users[user] >= q.limits.PerUser:
		return refusedUserQuota
	case q.networks[network(from)] >= q.limits.PerAddress:
		return refusedAddressQuota
	}
	return ""
}

func (q *quota) count(user string, from net.Addr, by int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	add(q.users, user, by)
	add(q.networks, network(from), by)
}

func add[K comparable](counts map[K]int, key K, by int) {
	counts[key] += by
	if counts[key] <= 0 {
		delete(counts, key)
	}
}

// network returns what one client is likely to control: an IPv4 address, or an IPv6 /64.
func network(a net.Addr) netip.Prefix {
	u, ok := a.(*net.UDPAddr)
	if !ok {
		return netip.Prefix{}
	}
	ip := u.AddrPort().Addr().Unmap().WithZone("")
	bits := ip.BitLen()
	if ip.Is6() {
		bits = 64
	}
	p, _ := ip.Prefix(bits) // bits fit the address
	return p
}
