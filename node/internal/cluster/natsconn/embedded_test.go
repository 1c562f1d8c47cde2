package natsconn

import (
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestSingleServerHasNoPortAndOutlivesAFailedWrite(t *testing.T) {
	s := must(Embedded{Dir: t.TempDir()}.Start())
	defer s.Close()
	if running := s.running.Load(); running.Addr() != nil || !running.JetStreamConfig().SyncAlways {
		t.Errorf("listens on %v, with %+v", running.Addr(), running.JetStreamConfig())
	}
	c, config := must(s.Connect("localhost")), jetstream.KeyValueConfig{Bucket: "test"}
	defer c.Close()
	must(must(c.Bucket(t.Context(), config)).PutString(t.Context(), "key", "value"))
	reconnected := make(chan struct{}, 1)
	c.NATS.SetReconnectHandler(func(*nats.Conn) { reconnected <- struct{}{} })
	s.log.Errorf("Critical write error: %s", "no space left on device")
	<-reconnected
	must(must(c.Bucket(t.Context(), config)).Get(t.Context(), "key"))
}

func TestMembersClientPortNeedsTheToken(t *testing.T) {
	members := ports.Reserve(t, 3)
	s := must(Embedded{Dir: t.TempDir(), Name: "a", Cluster: &Cluster{Listen: members[0], Members: members}}.Start())
	defer s.Close()
	if nc, err := nats.Connect(s.running.Load().ClientURL()); err == nil {
		nc.Close()
		t.Error("connected without the token")
	}
}

func TestRoutesNeedTheSameSecretAndDomain(t *testing.T) {
	listener := must(tls.Listen("tcp", "127.0.0.1:0", must(mutualTLS("right", "", "a"))))
	defer listener.Close()
	for given, want := range map[[2]string]bool{{"right", "a"}: true, {"wrong", "a"}: false, {"right", "b"}: false} {
		config := must(mutualTLS(given[0], "", given[1]))
		config.InsecureSkipVerify = true // so that the listener decides
		client := tls.Client(must(net.Dial("tcp", listener.Addr().String())), config)
		go client.Handshake()
		member := must(listener.Accept()).(*tls.Conn)
		if err := member.Handshake(); (err == nil) != want {
			t.Errorf("%s: %v", given, err)
		}
		member.Close()
		client.Close()
	}
}

type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

func TestMemberOfAnotherDomainIsReported(t *testing.T) {
	members, lines := ports.Reserve(t, 2), make(logLines, 256)
	for i, domain := range []string{"a", "b"} {
		cluster := &Cluster{Listen: members[i], Members: members, Domain: domain}
		logger := slog.New(slog.NewTextHandler(lines, nil))
		defer must(Embedded{Dir: t.TempDir(), Name: domain, Cluster: cluster, Logger: logger}.Start()).Close()
	}
	for line, late := "", time.After(timeouts.Long); !strings.Contains(line, "--cluster-secret or --domain"); {
		select {
		case line = <-lines:
		case <-late:
			t.Fatalf("the log ends with %q", line)
		}
	}
}

func TestExternalServerNeedsJetStream(t *testing.T) {
	s := must(server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true}))
	s.Start()
	defer s.Shutdown()
	_, err := External{URLs: []string{s.ClientURL()}}.Connect("localhost", timeouts.Long, nil)
	if err == nil || !strings.Contains(err.Error(), "JetStream is not enabled") {
		t.Errorf("got %v", err)
	}
}

func TestServerLeavesWhenAnotherClaimsItsName(t *testing.T) {
	var servers []*Server
	for _, name := range []string{"a", "b", "a"} {
		s := must(Embedded{Dir: t.TempDir(), Name: name}.Start())
		defer s.Close()
		servers = append(servers, s)
	}
	if got := servers[0].running.Load().Node(); got != peerID("a") {
		t.Errorf("NATS has the peer id %s, not %s", got, peerID("a"))
	}
	shared := must(servers[1].Connect("localhost"))
	defer shared.Close()
	for _, s := range servers {
		if err := s.ClaimName(t.Context(), shared); err != nil {
			t.Fatal(err)
		}
	}
	servers[0].running.Load().WaitForShutdown()
	for i, s := range servers {
		if err := s.Replaced(); (err != nil) != (i == 0) {
			t.Errorf("server %d: %v", i, err)
		}
	}
}
