package main

import (
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/node/turn"
)

// turnOptions holds the flags of the node's built-in TURN server.
type turnOptions struct {
	listen, ip, ports string
	private           bool
}

const turnPort = ":3478"

func (o *turnOptions) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.listen, "turn", "", "run a TURN server on this UDP `address`; clients get temporary credentials")
	f.Lookup("turn").NoOptDefVal = turnPort
	f.StringVar(&o.ip, "turn-ip", "", "public IP `address` of the TURN server (default: this computer's)")
	f.StringVar(&o.ports, "turn-ports", "49152-65535", "UDP `ports` for TURN allocations")
	f.BoolVar(&o.private, "turn-private", false, "let the TURN server relay to private and loopback addresses")
}

// config returns the TURN server's configuration, or nil if --turn is not set.
func (o *turnOptions) config() (*turn.Config, error) {
	if o.listen == "" {
		if o.ip != "" || o.private {
			return nil, errors.New("--turn-ip and --turn-private require --turn")
		}
		return nil, nil
	}
	c := &turn.Config{Listen: o.listen, Private: o.private}
	if o.ip != "" {
		ip, err := netip.ParseAddr(o.ip)
		if err != nil || ip.Unmap().IsUnspecified() || ip.IsMulticast() {
			return nil, fmt.Errorf("--turn-ip %s: expected an IP address that clients can reach, such as 203.0.113.7",
				o.ip)
		}
		c.IP = ip
	}
	return c, o.readPorts(&c.Ports)
}

func (o *turnOptions) readPorts(r *turn.PortRange) error {
	first, last, _ := strings.Cut(o.ports, "-")
	from, errFrom := strconv.ParseUint(first, 10, 16)
	to, errTo := strconv.ParseUint(last, 10, 16)
	if errFrom != nil || errTo != nil || from == 0 || to < from {
		return fmt.Errorf("--turn-ports %s: expected a range such as 49152-65535", o.ports)
	}
	r.First, r.Last = uint16(from), uint16(to)
	return nil
}

// describeTURN returns the startup line for a TURN server, with a warning if the server's IP address is private.
func describeTURN(s *turn.Server) string {
	line := "The TURN server is at " + s.URL()
	if ip, private := s.IP(); private {
		line += fmt.Sprintf(", which only its own network reaches: set --turn-ip to the public address of %s", ip)
	}
	return line
}
