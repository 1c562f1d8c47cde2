package host_test

import (
	"errors"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// serve starts a whole node with a YAML configuration, and returns its URL.
func serve(t *testing.T, config string) string {
	t.Helper()
	s, err := server.Start(server.Config{InMemory: true, Listen: "127.0.0.1:0", Settings: readConfig(t, config)})
	host.Check(t, err)
	t.Cleanup(s.Close)
	return s.URL()
}

// serveInBubble is serve on an in-memory network, for tests inside synctest.Test.
func serveInBubble(t *testing.T, config string) *bubble.Node {
	t.Helper()
	return bubble.Start(t, server.Config{Settings: readConfig(t, config)})
}

func readConfig(t *testing.T, config string) *destinations.Config {
	t.Helper()
	settings, err := destinations.ReadConfig(strings.NewReader(config))
	host.Check(t, err)
	return &settings
}

func connect(t *testing.T, url string, o host.Options) *host.Runtime {
	t.Helper()
	o.Loopback = true
	r, err := host.Connect(host.TestContext(t), url, o)
	host.Check(t, err)
	t.Cleanup(func() { r.Close() })
	return r
}

// consume passes on the messages of the queue "jobs". Each handler then waits for gate, if there is one.
func consume(t *testing.T, r *host.Runtime, gate <-chan struct{}, o ...host.ConsumeOptions) (*host.Consumer, chan *host.Delivered) {
	t.Helper()
	got := make(chan *host.Delivered, 16)
	c, err := r.Queue("jobs").Consume(t.Context(), func(d *host.Delivered) error {
		if got <- d; gate != nil {
			<-gate
		}
		return nil
	}, o...)
	host.Check(t, err)
	return c, got
}

func send(t *testing.T, r *host.Runtime, value any, p ...host.Properties) {
	t.Helper()
	host.Check(t, r.Queue("jobs").Send(host.TestContext(t), value, p...))
}

func expect(t *testing.T, got chan *host.Delivered, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if text := host.Next(t, got).Text(); text != want {
			t.Fatalf("got %q, want %q", text, want)
		}
	}
}

func TestQueueValuesAndErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := host.TestContext(t)
		r := serveInBubble(t, "addressSettings: [{match: small, maxMessages: 1}]").Connect(host.Options{})
		send(t, r, "expires", host.Properties{TTL: time.Millisecond / 2})
		send(t, r, "lasts", host.Properties{TTL: 2 * time.Millisecond})
		time.Sleep(time.Millisecond)
		send(t, r, "\uFEFFtext")
		send(t, r, host.CBOR{Value: map[int][]byte{1: []byte("x")}})
		_, got := consume(t, r, nil)
		expect(t, got, "lasts", "\uFEFFtext")
		var value map[int][]byte
		if err := host.Next(t, got).Decode(&value); err != nil || string(value[1]) != "x" {
			t.Errorf("%v, %v", value, err)
		}
		host.WantError(t, r.Queue("jobs").Send(ctx, 1, host.Properties{TTL: -1}), host.BadOption, "TTL")
		host.Check(t, r.Queue("small").Send(ctx, 1))
		if err := r.Queue("small").Send(ctx, 2); !errors.Is(err, &host.Error{Code: host.Refused, Reason: "queue-full"}) {
			t.Errorf("a full queue: %v", err)
		}
	})
}

func TestConcurrentConsumerKeepsGroupsInOrder(t *testing.T) {
	r, gate := connect(t, serve(t, "{}"), host.Options{}), make(chan struct{})
	_, got := consume(t, r, gate, host.ConsumeOptions{Concurrency: 4})
	send(t, r, "first", host.Properties{Group: "g"})
	expect(t, got, "first")
	send(t, r, "second", host.Properties{Group: "g"})
	send(t, r, "free")
	send(t, r, "free")
	expect(t, got, "free", "free")
	close(gate)
	expect(t, got, "second")
}

func TestStalePrefetchedJobsAreSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, gate := serveInBubble(t, "{}"), make(chan struct{})
		sleeper, router := n.ConnectRouted(host.Options{})
		other := n.Connect(host.Options{})
		_, got := consume(t, sleeper, gate)
		for n := range 3 {
			send(t, other, n)
		}
		expect(t, got, "0")
		host.Prefetched(t, sleeper, 2)

		router.PointAt("") // so that the sleeper cannot reconnect
		router.Cut()
		start := time.Now()
		second, takenOver := consume(t, other, nil)
		for range 3 {
			host.Next(t, takenOver)
		}
		host.WantElapsed(t, start, 5*time.Second) // the node's grace period for an absent consumer
		host.Check(t, second.Close(t.Context()))
		close(gate)
		router.PointAt(n.URL())
		send(t, other, "new")
		expect(t, got, "new")
	})
}

func TestCloseReleasesConsumers(t *testing.T) {
	url, ctx := serve(t, "{}"), host.TestContext(t)
	r, err := host.Connect(ctx, url, host.Options{})
	host.Check(t, err)
	consume(t, r, nil)
	_, err = r.TemporaryQueue(ctx)
	host.Check(t, err)
	r.Close()
	for closed := weak.Make(r); closed.Value() != nil; runtime.GC() {
		if time.Sleep(time.Millisecond); ctx.Err() != nil {
			t.Fatal("the closed runtime is still referenced")
		}
	}
	states, err := connect(t, url, host.Options{}).Destinations(ctx, "")
	host.Check(t, err)
	for _, s := range states {
		if s.Consumers > 0 {
			t.Errorf("left on the node: %+v", s)
		}
	}
}

func TestConsumeBeforeTheNodeStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const listen = "127.0.0.1:8080"
		network := new(memnet.Network)
		r := connect(t, listen, host.OnNetwork(network, host.Options{}))
		result := make(chan error)
		go func() {
			_, err := r.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error { close(result); return nil })
			result <- err
		}()
		time.Sleep(time.Second)
		bubble.StartOn(t, network, server.Config{Domain: "a.example", Listen: listen})
		host.Check(t, host.Next(t, result))
		send(t, r, "job")
		host.Next(t, result)
		r.Close()
	})
}

func TestDurableNeedsAKeyThatOutlivesTheRun(t *testing.T) {
	url := serve(t, "")
	subscribe := func(o host.Options) error {
		ignore := func(*host.Delivered) error { return nil }
		_, err := connect(t, url, o).Topic("news").Subscribe(t.Context(), ignore, host.ConsumeOptions{Durable: "mine"})
		return err
	}
	if err := subscribe(host.Options{}); err == nil || !strings.Contains(err.Error(), "Options.Store") {
		t.Errorf("with a new key: %v", err)
	}
	host.Check(t, subscribe(host.Options{Store: t.TempDir()}))
}
