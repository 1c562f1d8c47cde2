package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
)

// externalNATS starts a server that wants a password and a client certificate.
func externalNATS(t *testing.T) func(*Config) {
	files := destinations.TLS{Cert: filepath.Join(t.TempDir(), "cert.pem"), Key: filepath.Join(t.TempDir(), "key.pem")}
	roots := issue(t, files, time.Now()).RootCAs
	s := must(natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true, JetStream: true, StoreDir: t.TempDir(),
		Username: "hyroute", Password: secret, AuthTimeout: timeouts.Long.Seconds(), TLSTimeout: timeouts.Long.Seconds(),
		TLSConfig: &tls.Config{
			Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(files.Cert, files.Key))},
			ClientCAs:    roots, ClientAuth: tls.RequireAndVerifyClientCert,
		},
	}))
	s.Start()
	t.Cleanup(s.Shutdown)
	return func(c *Config) {
		url := fmt.Sprintf("tls://hyroute:%s@%s", secret, s.Addr())
		c.NATS = &NATS{URLs: []string{url}, CA: files.Cert, Cert: files.Cert, Key: files.Key}
		c.ClusterTimeout = timeouts.Short
	}
}

func (n *testNode) ownsQueues() bool { return n.Services().Broker != nil }

func TestClientsOfAnotherNodeReachTheOwner(t *testing.T) {
	cluster := externalNATS(t)
	owner, other := start(t, withTokens, cluster), start(t, withTokens, cluster)
	all := other.loginEverywhere(token("alice", nil))
	contains(t, owner.get(Metrics, "/metrics"), "\nhyroute_queue_owner 1")
	for _, want := range []string{"queue_owner 0", "queues_available 1", "forwarded_connections 7"} {
		contains(t, other.get(Metrics, "/metrics"), "\nhyroute_"+want)
	}
	stranger := other.login("stomp", "bob", "wrong")
	owner.awaitLog("remote=" + stranger.conn.LocalAddr().String())
	contains(t, fmt.Sprint(other.reload(withTokens+"names: {separator: /}")), "CONFIG_SYNTAX_CHANGED")

	client := must(host.Connect(t.Context(), other.URL(),
		host.Options{Domain: "localhost", NoDirect: true, Token: token("alice", nil)}))
	defer client.Close()
	other.enqueue("a")
	check(t, client.Queue("jobs").Send(t.Context(), []byte("b")))

	go owner.Close()
	delete(all, "native") // it stays connected
	expectEnd(t, all, "shutting down", "", "8b")
	owner.Close()
	check(t, client.Queue("jobs").Send(t.Context(), []byte("c")))
	eventually(t, "the other node has taken over", other.ownsQueues)
	other.expectQueued("a", "b", "c")
}

func TestFencedOwnerConfirmsNothingAndComesBack(t *testing.T) {
	t.Parallel()
	for name, storage := range map[string]func(*Config){"cluster": externalNATS(t), "single": withData(t.TempDir())} {
		n := start(t, "", storage)
		n.enqueue("a")
		c, before := n.login("stomp", "", ""), n.Services().Broker
		rival := must(newQueues("localhost", n.settings.Load(), Services{}))
		must(n.storage.openJournal(t.Context(), rival.broker.Memory, rival.logs)).Abort()
		fmt.Fprint(c.conn, "SEND\ndestination:/queue/jobs\nreceipt:1\n\nfenced\x00")
		if answer := c.next(); strings.Contains(answer, "RECEIPT") {
			t.Errorf("%s: the fenced owner answered %q", name, answer)
		}
		eventually(t, "the queues are loaded again", func() bool {
			return !slices.Contains([]broker.Broker{nil, before}, n.Services().Broker)
		})
		n.enqueue("b")
		n.expectQueued("a", "b")
	}
}

func TestRefusedNATSLoginIsReportedWithoutThePassword(t *testing.T) {
	var c Config
	externalNATS(t)(&c)
	c.NATS.URLs[0] = strings.Replace(c.NATS.URLs[0], "hyroute", "nobody", 1)
	if got := refusal(c); !strings.Contains(got, "connect to NATS at 127.0.0.1") || strings.Contains(got, secret) {
		t.Error(got)
	}
}

func asMember(members []string, i int, dir string) func(*Config) {
	return func(c *Config) {
		c.DataDir, c.Cluster = dir, &Cluster{Members: members, Listen: members[i], Secret: secret}
		c.ClusterTimeout = timeouts.Short
	}
}

func TestMemberThatCannotStartReleasesItsFolder(t *testing.T) {
	natstest.SkipWithoutClusters(t)
	var c Config
	asMember(ports.Reserve(t, 3), 0, t.TempDir())(&c)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := StartContext(ctx, c); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without the other members: %v", err)
	}
	defer must(net.Listen("tcp", c.Cluster.Listen)).Close()
	contains(t, refusal(c), c.Cluster.Listen)
}

func TestClusterIsRestoredFromItsFolders(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	members, nodes := ports.Reserve(t, 3), make([]*testNode, 3)
	onAll := func(do func(int)) {
		var group sync.WaitGroup
		for i := range nodes {
			group.Go(func() { do(i) })
		}
		if group.Wait(); t.Failed() {
			t.FailNow()
		}
	}
	onAll(func(i int) { nodes[i] = start(t, "", asMember(members, i, t.TempDir())) })
	nodes[slices.IndexFunc(nodes, (*testNode).ownsQueues)].enqueue("a", "b")
	id := nodes[0].PeerID()
	onAll(func(i int) { nodes[i].Close() })
	onAll(func(i int) {
		// The stored lease may name a node that is gone, so it must be short.
		nodes[i] = start(t, "", asMember(members, i, copyFolder(t, nodes[i].config.DataDir)),
			func(c *Config) { c.ClusterTimeout = 0 })
		contains(t, nodes[i].PeerID(), id)
	})
	eventually(t, "an owner has the messages", func() bool {
		return slices.ContainsFunc(nodes, func(n *testNode) bool {
			return strings.Contains(n.get(Metrics, "/metrics"), "\nhyroute_messages_waiting 2\n")
		})
	})
	onAll(func(i int) { nodes[i].Close() })
}
