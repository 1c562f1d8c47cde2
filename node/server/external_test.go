package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
)

// runNATS starts a server from the text of a configuration file, in which DIR stands for a new folder.
func runNATS(t *testing.T, config string) (url string) {
	config = "listen: 127.0.0.1:-1\n" + strings.ReplaceAll(config, "DIR", fmt.Sprintf("%q", t.TempDir()))
	options := must(natsserver.ProcessConfigFile(configFile(t, config)))
	options.NoSigs = true
	s := must(natsserver.NewServer(options))
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(timeouts.Long) {
		t.Fatal("NATS did not start")
	}
	return s.ClientURL()
}

func onNATS(urls ...string) func(*Config) {
	return func(c *Config) { c.NATS, c.ClusterTimeout = &NATS{URLs: urls}, timeouts.Short }
}

func TestSingleLeafServerGetsOneReplica(t *testing.T) {
	hub := ports.Reserve(t, 1)[0]
	runNATS(t, fmt.Sprintf("leafnodes { listen: %q }", hub))
	n := start(t, "", onNATS(runNATS(t, fmt.Sprintf(`server_name: leaf
		jetstream { store_dir: DIR, domain: leaf }
		leafnodes { remotes: [{url: "nats://%s"}] }`, hub))))
	if n.storage.journal.NATS.ConnectedClusterName() == "" {
		t.Error("the leaf has no cluster name, so this test shows nothing")
	}
	n.enqueue("a")
	n.expectQueued("a")
}

func TestTheRerouterKnowsEveryStream(t *testing.T) {
	const workers = `
workers:
  - {names: [counter-*], url: "http://127.0.0.1:1", secret: a secret of at least 32 characters}`
	n := start(t, littleMemory+workers, onNATS(runNATS(t, "jetstream { store_dir: DIR }")))
	n.fillAndOffload()
	want := slices.Sorted(slices.Values(streamNames(n.storage.journal)))
	eventually(t, fmt.Sprint("NATS has exactly ", want), func() bool {
		var got []string
		for name := range n.storage.journal.JetStream.StreamNames(t.Context()).Name() {
			got = append(got, name)
		}
		slices.Sort(got)
		return slices.Equal(got, want)
	})
}

func (n *testNode) register(name string) *host.Runtime {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), timeouts.Long)
	defer cancel()
	r := must(host.Connect(ctx, n.URL(), host.Options{Domain: "localhost", NoDirect: true, Name: name}))
	n.t.Cleanup(func() { r.Close() })
	check(n.t, r.Ready(ctx))
	return r
}

// fill sends without waiting for each confirmation, until a send is refused. It returns how many were confirmed.
func (n *testNode) fill(size int) (confirmed int) {
	n.t.Helper()
	c, body := n.login("stomp", "", ""), strings.Repeat("x", size)
	defer c.conn.Close()
	c.conn.SetDeadline(time.Now().Add(2 * timeouts.Long))
	go func() {
		for err := error(nil); err == nil; {
			_, err = fmt.Fprintf(c.conn, "SEND\ndestination:/queue/jobs\nreceipt:1\n\n%s\x00", body)
		}
	}()
	answer := c.next()
	for ; strings.Contains(answer, "RECEIPT"); answer = c.next() {
		confirmed++
	}
	return confirmed
}

// drain consumes at least count messages, and waits until the acknowledgements are stored and sends are accepted.
func (n *testNode) drain(r *host.Runtime, count int) {
	n.t.Helper()
	var consumed atomic.Int64
	must(r.Queue("jobs").Consume(n.t.Context(), func(*host.Delivered) error {
		consumed.Add(1)
		return nil
	}))
	for i := range count {
		eventually(n.t, "the next message is consumed", func() bool { return consumed.Load() > int64(i) })
	}
	eventually(n.t, "a send is accepted", func() bool {
		return r.Queue("after").Send(n.t.Context(), make([]byte, 1<<20)) == nil
	})
}

const account = "jetstream { store_dir: DIR }\nno_auth_user: u\naccounts { A { users: [{user: u}], jetstream { %s } } }"

func TestFullNATSStillDrainsAndRegisters(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for name, config := range map[string]string{
		"server smaller than the ballast": "jetstream { store_dir: DIR, max_file_store: 12MB }",
		"server":                          "jetstream { store_dir: DIR, max_file_store: 40MB }",
		"account":                         fmt.Sprintf(account, "max_file: 12MB"),
		"account with five streams":       fmt.Sprintf(account, "max_file: 12MB, max_streams: 5"),
	} {
		t.Run(name, func(t *testing.T) {
			servers := onNATS(runNATS(t, config))
			n := start(t, "", servers)
			confirmed := n.fill(100 << 10)
			if confirmed < 60 {
				t.Errorf("only %d messages were confirmed", confirmed)
			}
			n.register("before-the-restart")
			n.Close()
			n = start(t, "", servers)
			n.drain(n.register("consumer"), confirmed)
		})
	}
}

func TestNATSFilledByAnotherProgram(t *testing.T) {
	url := runNATS(t, "jetstream { store_dir: DIR, max_file_store: 40MB }")
	n := start(t, "", onNATS(url))
	n.enqueue("a", "b")
	n.Close()
	conn := must(nats.Connect(url))
	defer conn.Close()
	js := must(jetstream.New(conn))
	must(js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "other"}))
	var err error
	for err == nil {
		_, err = js.Publish(t.Context(), "other", make([]byte, 900<<10))
	}
	if !natsconn.Full(err) {
		t.Fatal(err)
	}
	n = start(t, "", onNATS(url))
	n.drain(n.register("consumer"), 2)
}

func TestFullAccountOnANATSCluster(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	routes := ports.Reserve(t, 3)
	var urls []string
	for i, route := range routes {
		urls = append(urls, runNATS(t, fmt.Sprintf(account+`
			server_name: n%d
			cluster { name: test, listen: %q, routes: ["nats://%s"] }`,
			"max_file: 48MB", i, route, strings.Join(routes, `", "nats://`))))
	}
	n := start(t, "", onNATS(urls...))
	if n.storage.journal.Replicas != 3 {
		t.Errorf("%d replicas", n.storage.journal.Replicas)
	}
	confirmed := n.fill(100 << 10)
	n.drain(n.register("consumer"), confirmed)
}

func TestAnAccountThatRequiresMaxBytes(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	const required = "max_bytes_required: true, "
	for name, config := range map[string]string{
		"account limit": fmt.Sprintf(account, required+"max_file: 20MB"),
		"stream limit":  fmt.Sprintf(account, required+"disk_max_stream_bytes: 12MB"),
		"server limit":  strings.Replace(fmt.Sprintf(account, required), "DIR", "DIR, max_file_store: 60MB", 1),
	} {
		t.Run(name, func(t *testing.T) {
			servers := onNATS(runNATS(t, config))
			n := start(t, "", servers)
			confirmed := n.fill(100 << 10)
			if confirmed < 60 {
				t.Errorf("only %d messages were confirmed", confirmed)
			}
			n.Close()
			n = start(t, "", servers)
			n.drain(n.register("consumer"), confirmed)
		})
	}
}

func TestNodesForwardWithinASmallMaxPayload(t *testing.T) {
	tier.Integration(t)
	servers := onNATS(runNATS(t, "jetstream { store_dir: DIR }\nmax_payload: 2048"))
	// The second node waits for a renewal of the lease.
	brief := func(c *Config) { c.ClusterTimeout = briefClusterTimeout }
	owner, other := start(t, "", servers, brief), start(t, "", servers, brief)
	contains(t, owner.log.String(), "max_payload=2048")
	body := strings.Repeat("0123456789", 10_000)
	other.enqueue(body)
	other.expectQueued(body)

	received := make(chan string, 1)
	owner.register("alice").Listen(func(m *host.Message) { received <- m.Text() })
	must(other.register("bob").Post(host.Draft{To: "hyperty://localhost/alice", Value: body}).Wait(t.Context()))
	if got := <-received; got != body {
		t.Errorf("%d of %d bytes were relayed", len(got), len(body))
	}
}
