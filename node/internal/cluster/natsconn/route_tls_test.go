package natsconn

import (
	"crypto/tls"
	"net"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
)

func TestMembersConnectExactlyIfTheyShareASecret(t *testing.T) {
	tier.Integration(t)
	port := must(net.Listen("tcp", "127.0.0.1:0"))
	defer port.Close()
	var members [][2]string
	for _, secret := range []string{"a", "b", "c"} {
		for _, old := range []string{"", "a", "b", "c"} {
			members = append(members, [2]string{secret, old})
		}
	}
	for _, dialler := range members {
		for _, listener := range members {
			shared := func(s string) bool { return s != "" && slices.Contains(listener[:], s) }
			want := slices.ContainsFunc(dialler[:], shared)
			accepting := must(mutualTLS(listener[0], listener[1], "domain"))
			dialling := must(mutualTLS(dialler[0], dialler[1], "domain"))
			if got := connects(port, accepting, dialling); got != want {
				t.Errorf("%q connects to %q: %v", dialler, listener, got)
			}
			dialling = dialling.Clone()
			dialling.InsecureSkipVerify = true // so that the listener decides
			if got := connects(port, accepting, dialling); got != want {
				t.Errorf("%q admits %q: %v", listener, dialler, got)
			}
		}
	}
}

// connects reports whether the listener's handshake succeeds, which needs the dialler to complete its own.
func connects(listener net.Listener, accepting, dialling *tls.Config) bool {
	near := must(net.Dial("tcp", listener.Addr().String()))
	defer near.Close()
	far := must(listener.Accept())
	defer far.Close()
	go tls.Client(near, dialling).Handshake()
	return tls.Server(far, accepting).Handshake() == nil
}
