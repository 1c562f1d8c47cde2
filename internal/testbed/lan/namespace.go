//go:build linux

package lan

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
)

// create makes the namespace of an end, with only a loopback interface. IPv6 addresses in it are usable at once.
func (e *End) create() error {
	if err := runAll("ip netns add " + e.Name); err != nil {
		return err
	}
	return errors.Join(e.ip("link set lo up"), e.sysctl("ipv6/conf/default/accept_dad", "0"))
}

// bridge makes an end the gateway of a network: it gets a bridge named lan, and forwards.
func (e *End) bridge(addresses ...string) error {
	commands := []string{"link add lan address " + bridgeMAC + " up type bridge mcast_snooping 0"}
	for _, address := range addresses {
		commands = append(commands, "address add "+address+" dev lan")
	}
	return errors.Join(e.ip(commands...), e.sysctl("ipv4/ip_forward", "1"), e.sysctl("ipv6/conf/all/forwarding", "1"))
}

// plug connects a new interface to the bridge of upstream, and makes it the default route.
func (e *End) plug(device string, upstream *End, addresses ...string) error {
	port := e.Name + "-" + device
	return errors.Join(
		e.ip("link add "+device+" type veth peer name "+port+" netns "+upstream.Name),
		upstream.ip("link set "+port+" master lan up"),
		e.ip(configure(device, addresses)...),
	)
}

// configure returns the ip commands that bring an interface up. The gateway is the first address of each network.
func configure(device string, addresses []string) []string {
	// One segment to a packet, as on a wire: a line would otherwise lose and delay up to 64 KiB at a time.
	commands := []string{"link set " + device + " gso_max_segs 1 up"}
	for _, address := range addresses {
		prefix := netip.MustParsePrefix(address)
		everything, flags := "0.0.0.0/0", ""
		if prefix.Addr().Is6() {
			everything, flags = "::/0", " nodad"
		}
		commands = append(commands,
			"address add "+address+" dev "+device+flags,
			fmt.Sprintf("route replace %s via %s dev %s", everything, prefix.Masked().Addr().Next(), device))
	}
	return commands
}

func (e *End) ip(commands ...string) error {
	return runScript([]string{"ip", "-n", e.Name, "-batch", "-"}, strings.Join(commands, "\n"))
}

// nft applies a script as one transaction.
func (e *End) nft(script string) error { return runScript(e.argv("nft", "-f", "-"), script) }

// sysctl sets a file below /proc/sys/net.
func (e *End) sysctl(name, value string) error {
	_, err := within(e, func() (struct{}, error) {
		return struct{}{}, os.WriteFile("/proc/sys/net/"+name, []byte(value), 0)
	})
	return err
}

func runScript(argv []string, script string) error {
	command := exec.Command(argv[0], argv[1:]...)
	command.Stdin = strings.NewReader(script + "\n")
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("lan: %s: %w: %s\n%s", strings.Join(argv, " "), err, bytes.TrimSpace(out), script)
	}
	return nil
}
