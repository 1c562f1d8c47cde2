//go:build linux

package lan

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// The node's name and public addresses on an Internet.
const (
	NodeName    = "node.test"
	PublicNode  = "198.51.100.10"
	publicNode6 = "2001:db8::10"
)

// Internet is a public network with routers on it. The sandbox's own namespace is the node's machine.
//
//	end ── router ── line ──┐
//	                        internet ── node
//	end ── router ── line ──┘
//
// Its methods, and those of its routers, are not safe for concurrent use.
type Internet struct {
	backbone *End // a bridge, and the gateway of everything public
	lines    *End // holds the interfaces that links connect, and has no addresses
	numbers  int  // the last one given out; addresses and names are made from them
}

// NewInternet makes the public network, on which the node has IPv4 and IPv6. With behindNAT the node has only a private
// IPv4 address, to which a gateway maps the public one, and the gateway does not hairpin. Call it once, in a sandbox
// without a LAN.
func NewInternet(behindNAT bool) (*Internet, error) {
	n := &Internet{backbone: &End{Name: "internet"}, lines: &End{Name: "lines"}, numbers: 20}
	hosts := fmt.Sprintf("127.0.0.1 localhost\n%s %s %[2]s.\n", PublicNode, NodeName) // Chromium adds the dot for STUN
	if !behindNAT {
		hosts += fmt.Sprintf("%s %s %[2]s.\n", publicNode6, NodeName)
	}
	err := errors.Join(
		replaceFile("/etc/hosts", hosts),
		replaceFile("/etc/resolv.conf", "nameserver 127.0.0.1\n"), // other names fail at once
		n.lines.create(), n.lines.sysctl("ipv6/conf/default/disable_ipv6", "1"),
		n.backbone.create(), n.backbone.bridge("198.51.100.1/24", "2001:db8::1/64"),
		n.backbone.ip("route add blackhole default", "route add blackhole ::/0"),
		runAll("ip link set lo up"),
	)
	if err != nil {
		return nil, err
	}
	if behindNAT {
		return n, n.hideNode()
	}
	return n, plugNode(n.backbone, PublicNode+"/24", publicNode6+"/64")
}

// hideNode puts the node behind a one-to-one NAT that translates only what crosses it.
func (n *Internet) hideNode() error {
	gateway := &End{Name: "gateway"}
	return errors.Join(
		gateway.create(), gateway.bridge("10.0.0.1/24"),
		gateway.plug("wan", n.backbone, PublicNode+"/24"),
		gateway.nft(`table ip gateway {
			chain in { type nat hook prerouting priority -100; iifname wan dnat to 10.0.0.2; }
			chain out { type nat hook postrouting priority 100; oifname wan snat to `+PublicNode+`; }
			chain input { type filter hook input priority 0; drop; }
		}`),
		plugNode(gateway, "10.0.0.2/24"),
	)
}

func plugNode(upstream *End, addresses ...string) error {
	commands := []string{"link add eth0 type veth peer name node netns " + upstream.Name}
	commands = append(commands, configure("eth0", addresses)...)
	return errors.Join(
		runScript([]string{"ip", "-batch", "-"}, strings.Join(commands, "\n")),
		upstream.ip("link set node master lan up"),
	)
}

func (n *Internet) number() int {
	n.numbers++
	return n.numbers
}

// replaceFile hides a file behind another, in the sandbox only.
func replaceFile(path, content string) error {
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil // resolv.conf may link into /run, which is empty here; the default is then the loopback address
	}
	ours := "/run/" + strings.ReplaceAll(path, "/", "-")
	if err := os.WriteFile(ours, []byte(content), 0o644); err != nil {
		return fmt.Errorf("lan: %w", err)
	}
	if err := syscall.Mount(ours, path, "", syscall.MS_BIND, ""); err != nil {
		return fmt.Errorf("lan: replace %s: %w", path, err)
	}
	return nil
}
