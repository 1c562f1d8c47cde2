package natsconn

import (
	"crypto/tls"
	"net"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func TestTheClusterPortSpeaksTLS13WithTheSecret(t *testing.T) {
	members := ports.Reserve(t, 3)
	cluster := &Cluster{Listen: members[0], Members: members, Secret: "right", Domain: "a"}
	s := must(Embedded{Dir: t.TempDir(), Name: "a", Cluster: cluster}.Start())
	defer s.Close()
	if at := s.running.Load().Addr().(*net.TCPAddr); !at.IP.IsLoopback() {
		t.Errorf("the client port is at %s", at)
	}
	handshake := func(secret string, version uint16) error {
		conn := must(net.Dial("tcp", members[0]))
		defer conn.Close()
		if err := conn.SetDeadline(time.Now().Add(timeouts.Long)); err != nil {
			t.Fatal(err)
		}
		config := must(mutualTLS(secret, "", "a"))
		config.MinVersion, config.MaxVersion = version, version
		return tls.Client(conn, config).Handshake()
	}
	if err := handshake("right", tls.VersionTLS13); err != nil {
		t.Error(err)
	}
	if handshake("wrong", tls.VersionTLS13) == nil || handshake("right", tls.VersionTLS12) == nil {
		t.Error("a handshake succeeded with another secret, or with TLS 1.2")
	}
}
