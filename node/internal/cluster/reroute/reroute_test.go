package reroute

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

func TestOnlyAServerThatAlwaysHearsMoreIsBetter(t *testing.T) {
	a, b, both := signs{"a": true}, signs{"b": true}, signs{"a": true, "b": true}
	all := signs{"a": true, "b": true, "c": true}
	for name, c := range map[string]struct {
		first, second round
		want          string
	}{
		"in the middle":   {round{"own": a, "x": b, "y": both}, round{"own": a, "x": b, "y": both}, "y"},
		"the best of two": {round{"own": a, "x": both, "y": all}, round{"own": a, "x": both, "y": all}, "y"},
		"all alike":       {round{"own": a, "x": a}, round{"own": a, "x": a}, ""},
		"the other side":  {round{"own": a, "x": b}, round{"own": a, "x": b}, ""},
		"once":            {round{"own": a, "x": a}, round{"own": a, "x": both}, ""},
		"own not heard":   {round{"x": both}, round{"x": both}, ""},
	} {
		if got := better("own", c.first, c.second); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestOnlyARecentSilenceCountsAsALostFollower(t *testing.T) {
	if lostFollower(nil) {
		t.Error("a stream without replicas has lost one")
	}
	for silence, want := range map[time.Duration]bool{time.Second: false, 3 * time.Second: true, time.Minute: false} {
		group := &jetstream.ClusterInfo{Replicas: []*jetstream.PeerInfo{{Active: time.Millisecond}, {Active: silence}}}
		if got := lostFollower(group); got != want {
			t.Errorf("after %v: got %v, want %v", silence, got, want)
		}
	}
}

func TestALeaderMovesOnlyToAFollowerThatReachesOneThatIsCutOff(t *testing.T) {
	node, led := signs{"node": true}, signs{"stream": true}
	both := signs{"node": true, "stream": true}
	cut := round{"leader": both, "end": node, "middle": both}
	for name, c := range map[string]struct {
		first, second round
		want          string
	}{
		"cut off":         {cut, cut, "middle"},
		"once":            {round{"leader": both, "end": both, "middle": both}, cut, ""},
		"down":            {round{"leader": both, "middle": both}, round{"leader": both, "middle": both}, ""},
		"without links":   {cut, round{"leader": both, "end": {}, "middle": both}, ""},
		"alone with node": {cut, round{"leader": led, "end": node, "middle": led}, ""},
		"no replica":      {cut, round{"leader": both, "end": both, "middle": both, "other": node}, ""},
		"no leader":       {cut, round{"leader": node, "end": node, "middle": {"node": true, "other": true}}, ""},
	} {
		if got := successor("stream", []string{"end", "middle"}, c.first, c.second); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// startServer starts a server that dials a hub, if there is one. The servers form no other routes, because the
// address that each advertises is that of the hub.
func startServer(t *testing.T, name string, hub *server.Server) *server.Server {
	o := &server.Options{
		ServerName: name, Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true,
		Username: "user", Password: "secret",
		Cluster: server.ClusterOpts{Name: "test", Host: "127.0.0.1", Port: server.RANDOM_PORT},
	}
	if hub != nil {
		o.Cluster.Advertise = hub.ClusterAddr().String()
		o.Routes = []*url.URL{{Scheme: "nats-route", Host: o.Cluster.Advertise}}
	}
	s, err := server.NewServer(o)
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(timeouts.Long) {
		t.Fatal("the server did not start")
	}
	return s
}

// pretendJetStream answers the one request that a new connection makes.
func pretendJetStream(t *testing.T, url string) {
	nc, err := nats.Connect(url, nats.Timeout(timeouts.Long))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	_, err = nc.Subscribe(server.JSApiAccountInfo, func(m *nats.Msg) { _ = m.Respond([]byte("{}")) })
	if err := errors.Join(err, nc.FlushTimeout(timeouts.Long)); err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, s *server.Server) *natsconn.Conn {
	external := natsconn.External{URLs: []string{fmt.Sprint("nats://user:secret@", s.Addr())}, Replicas: 1}
	pretendJetStream(t, external.URLs[0])
	conn, err := external.Connect("localhost", 4*time.Second, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return conn
}

func TestConnectionMovesToAServerThatHearsTheOwner(t *testing.T) {
	hub := startServer(t, "hub", nil)
	owner, node := connect(t, startServer(t, "left", hub)), connect(t, startServer(t, "right", hub))
	announcements, err := node.NATS.SubscribeSync(node.Subject(lease.Subject))
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	defer group.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 2*timeouts.Long)
	defer cancel()
	r := &Rerouter{Conns: map[*natsconn.Conn][]string{node: {"stream"}}, Timeout: time.Second}
	group.Go(func() { r.Run(ctx) })
	group.Go(func() {
		for sleep.For(ctx, 20*time.Millisecond) == nil {
			r.Suspect()
			_ = owner.NATS.Publish(owner.Subject(lease.Subject), nil) // the next one follows
		}
	})
	if _, err := announcements.NextMsgWithContext(ctx); err != nil {
		t.Fatal(err)
	}
	if name := node.NATS.ConnectedServerName(); name == "right" {
		t.Error("the node heard the owner without a move, so the link was not broken")
	}
}
