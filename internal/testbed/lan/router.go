//go:build linux

package lan

import (
	"errors"
	"fmt"
	"strings"
)

// RouterKind is how a router treats traffic. Every kind drops what nobody inside asked for, and none hairpins.
type RouterKind string

// The kinds of routers.
const (
	Home      RouterKind = "home"      // NAT that keeps the source port where it can
	Double    RouterKind = "double"    // a home router behind a carrier's NAT
	Symmetric RouterKind = "symmetric" // NAT that takes a random port for each destination
	NoUDP     RouterKind = "noudp"     // a home router that lets only TCP out
	IPv6      RouterKind = "ipv6"      // a firewall for a network that has only IPv6
	DualStack RouterKind = "dual"      // symmetric NAT for IPv4, and a firewall for IPv6
)

// Router is the gateway of a private network.
type Router struct {
	internet *Internet
	kind     RouterKind
	number   int // of its private network
	inner    *End
	outer    *End // has the public address; differs from inner for Double
	link     *link
	epoch    int // TCP connections from an earlier one have lost their mapping
}

// Router adds a router, which a line connects to the public network.
func (n *Internet) Router(kind RouterKind, line Line) (*Router, error) {
	r := &Router{internet: n, kind: kind, number: n.number()}
	r.inner = &End{Name: fmt.Sprint("r", r.number)}
	r.outer = r.inner
	private := []string{fmt.Sprintf("192.168.%d.1/24", r.number)}
	public := []string{fmt.Sprintf("198.51.100.%d/24", r.number)}
	var err error
	if r.hasIPv6() {
		private = append(private, fmt.Sprintf("2001:db8:%d::1/64", r.number))
		public = append(public, fmt.Sprintf("2001:db8::%d/64", r.number))
		err = n.backbone.ip(fmt.Sprintf("route add 2001:db8:%d::/64 via 2001:db8::%[1]d", r.number))
	}
	err = errors.Join(err, r.inner.create(), r.inner.bridge(private...), r.inner.nft(firewall(kind)))
	if kind == Double {
		r.outer = &End{Name: fmt.Sprint("c", r.number)}
		err = errors.Join(err, r.outer.create(), r.outer.bridge("100.64.0.1/24"), r.outer.nft(firewall(Home)),
			r.inner.plug("wan", r.outer, "100.64.0.2/24"))
	}
	if err != nil {
		return nil, err
	}
	return r, r.connect(line, public)
}

func (r *Router) hasIPv6() bool { return r.kind == IPv6 || r.kind == DualStack }

// firewall is the rule set of a router. It never answers with a reset or an ICMP error: a sender learns nothing.
func firewall(kind RouterKind) string {
	var ports, blocked string
	switch kind {
	case Symmetric, DualStack:
		ports = "fully-random"
	case NoUDP:
		blocked = "meta l4proto udp drop"
	}
	return `table inet router {
		counter connections {}
		chain mappings {}
		chain input {
			type filter hook input priority 0
			iifname wan meta l4proto != icmpv6 drop
		}
		chain output {
			type filter hook output priority 0
			meta l4proto icmp drop
		}
		chain forward {
			type filter hook forward priority 0
			` + blocked + `
			iifname wan ct state != { established, related } drop
			ct state invalid drop
			ct state new tcp flags & syn == 0 drop
			meta l4proto tcp jump mappings
		}
		chain nat {
			type nat hook postrouting priority 100
			oifname wan meta l4proto tcp counter name connections
			oifname wan meta nfproto ipv4 masquerade ` + ports + `
		}
	}`
}

// connect lays the line to the public network. It lasts as long as the process.
func (r *Router) connect(line Line, public []string) (err error) {
	near, far := fmt.Sprint("near", r.number), fmt.Sprint("far", r.number)
	n := r.internet
	err = errors.Join(
		n.lines.ip(
			"link add "+near+" up type veth peer name wan netns "+r.outer.Name,
			"link add "+far+" up type veth peer name "+far+" netns "+n.backbone.Name),
		n.backbone.ip("link set "+far+" master lan up"),
	)
	if err != nil {
		return err
	}
	if r.link, err = within(n.lines, func() (*link, error) { return newLink(near, far, line, isIP) }); err != nil {
		return err
	}
	return r.outer.ip(configure("wan", public)...)
}

// SetLine changes the router's line, for the packets that enter it from now on.
func (r *Router) SetLine(line Line) { r.link.line.Store(&line) }

// Host adds an end to the router's network.
func (r *Router) Host(name string) (*End, error) {
	e := &End{Name: name}
	if err := e.create(); err != nil {
		return nil, err
	}
	return e, r.Adopt(e)
}

// Adopt moves an end to the router's network, with a new address. The new interface comes up before the old one goes,
// so the end is never offline.
func (r *Router) Adopt(e *End) error {
	number := r.internet.number()
	var addresses []string
	if r.kind != IPv6 {
		addresses = append(addresses, fmt.Sprintf("192.168.%d.%d/24", r.number, number))
	}
	if r.hasIPv6() {
		addresses = append(addresses, fmt.Sprintf("2001:db8:%d::%d/64", r.number, number))
	}
	old := e.device
	e.device = fmt.Sprint("eth", number)
	e.IP, _, _ = strings.Cut(addresses[0], "/")
	if err := e.plug(e.device, r.inner, addresses...); err != nil || old == "" {
		return err
	}
	return e.ip("link delete " + old)
}

// Renumber gives the router a new public IPv4 address, which ends all its mappings. Its ends see no change.
func (r *Router) Renumber() error {
	public := fmt.Sprintf("198.51.100.%d/24", r.internet.number())
	return errors.Join(r.DropTCP(), r.outer.ip(append([]string{"address flush dev wan to 198.51.100.0/24"},
		configure("wan", []string{public})...)...))
}

// DropTCP makes the router forget its TCP connections: their packets vanish in both directions. New ones work.
func (r *Router) DropTCP() error {
	r.epoch++
	return r.outer.nft(fmt.Sprintf(`flush chain inet router mappings
		add rule inet router mappings ct state new ct mark set %d
		add rule inet router mappings ct mark != %[1]d drop`, r.epoch))
}

// Connections is how many TCP connections the router's ends have opened or tried to open.
func (r *Router) Connections() (int, error) { return r.outer.counter("router", "connections") }

// Usage is what the router's line has carried to the public network and from it.
func (r *Router) Usage() (up, down Usage) { return r.link.queues[0].usage(), r.link.queues[1].usage() }
