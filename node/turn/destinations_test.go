package turn

import (
	"net"
	"net/netip"
	"testing"
)

func TestDestinations(t *testing.T) {
	own := netip.MustParseAddr("198.41.0.4")
	d := newDestinations(own, false)
	d.host.list = interfaces("198.41.1.7/24", "2606:4700:1::7/64", "198.41.2.0/31")
	private := newDestinations(own, true)
	for _, test := range []struct {
		to         string
		ok, inside bool // by default, and with Private
	}{
		{"8.8.8.8", true, true},
		{"2606:4700::1111", true, true},
		{"::ffff:8.8.8.8", true, true},
		{"198.41.0.4", true, true},
		{"127.0.0.1", false, true},
		{"::1", false, true},
		{"::ffff:127.0.0.1", false, true},
		{"10.1.2.3", false, true},
		{"172.31.0.1", false, true},
		{"192.168.0.1", false, true},
		{"100.64.0.1", false, true},
		{"169.254.169.254", false, true},
		{"fe80::1", false, true},
		{"fd00::1", false, true},
		{"64:ff9b::a00:1", false, true},
		{"2002:a00:1::", false, true},
		{"0.0.0.0", false, false},
		{"::", false, false},
		{"224.0.0.251", false, false},
		{"ff02::fb", false, false},
		{"255.255.255.255", false, false},
	} {
		ip := net.ParseIP(test.to)
		if got := d.permit(nil, ip); got != test.ok {
			t.Errorf("%s: %t", test.to, got)
		}
		if got := private.permit(nil, ip); got != test.inside {
			t.Errorf("%s, private: %t", test.to, got)
		}
	}
	if d.permit(nil, nil) {
		t.Error("no address is permitted")
	}
	for to, want := range map[string]bool{
		"198.41.0.4": false, "::ffff:198.41.0.4": false, // advertised
		"198.41.1.7": false, "::ffff:198.41.1.7": false, "2606:4700:1::7": false, "198.41.2.0": false, // interfaces
		"198.41.1.255": false, "198.41.1.0": false, "2606:4700:1::": false, // their broadcast and anycast addresses
		"198.41.1.8": true, "2606:4700:1::8": true, "198.41.2.1": true, // their neighbours, such as other members
		"10.0.0.1": false, "::ffff:8.8.8.8": true,
	} {
		ip := netip.MustParseAddr(to)
		if got := d.packet(ip); got != want {
			t.Errorf("a packet to %s: %t", to, got)
		}
		if !private.packet(ip) {
			t.Errorf("a packet to %s, private: refused", to)
		}
	}
}

func TestNetworkOfAnAddress(t *testing.T) {
	for from, want := range map[string]string{
		"192.0.2.1:5":           "192.0.2.1/32",
		"[::ffff:192.0.2.1]:5":  "192.0.2.1/32",
		"[2001:db8:1:2:3::4]:5": "2001:db8:1:2::/64",
		"[fe80::1%eth0]:5":      "fe80::/64",
	} {
		if got := network(net.UDPAddrFromAddrPort(netip.MustParseAddrPort(from))).String(); got != want {
			t.Errorf("%s: %s, not %s", from, got, want)
		}
	}
}
