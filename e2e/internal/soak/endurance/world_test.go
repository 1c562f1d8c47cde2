package endurance_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/stubs"
)

const (
	anyPort     = "127.0.0.1:0"
	tokenSecret = "a secret of the endurance test, for tokens and members"
	// The webhook's address fills the gap.
	nodeSettings = `
auth: {jwt: {secret: "` + tokenSecret + `"}}
limits: {memory: 1GiB, sessionExpiry: 5s}
roomLogs: [{match: lobby, maxBytes: 4KiB, trim: true}]
events: {publish: [users, rooms, members, logs], grace: 1s, recoveryGrace: 1s}
webhooks:
  - name: events
    from: "topic:///$SYS.events.#"
    url: "http://%s"
    secret: whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=
`
)

// A world is a running site.
type world struct {
	site
	servers []*server.Server
	dial    stubs.DialFunc
	http    *http.Client
	names   atomic.Int64
	texts   atomic.Int64
	leaving sync.WaitGroup // the clients that have vanished, and have not ended yet

	// These live as long as the nodes.
	backend, partner *resident
	bridges          map[string]testclient.Client // by protocol
	arrivals         sync.Map                     // a channel for each text that a round expects
}

// A resident is a long-lived client. It stays in the lobby, and keeps the lobby's log open.
type resident struct {
	*host.Runtime
	lobby *host.Room
}

// check panics on an error, as the clients of package testclient do: rounds run on many goroutines, and a site has
// its process to itself.
func check(err error) { testclient.Must(0, err) }

func must[T any](value T, err error) T { return testclient.Must(value, err) }

func newWorld(t *testing.T, s site, module []byte) *world {
	w := &world{site: s, dial: new(net.Dialer).DialContext}
	ctx := t.Context()
	listen := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	if s.virtual() {
		network := new(memnet.Network)
		ctx = memnet.NewContext(ctx, network)
		w.dial = network.Dial
		listen = network.Listen
	}
	w.http = &http.Client{Transport: &http.Transport{DialContext: w.dial, DisableKeepAlives: true}}

	webhook := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	listener := must(listen(anyPort))
	go webhook.Serve(listener)
	t.Cleanup(func() { webhook.Close() })

	w.startNodes(ctx, t, fmt.Sprintf(nodeSettings, listener.Addr()))
	w.backend = w.startResident(t, "backend", w.servers[0], module)
	w.partner = w.startResident(t, "partner", w.servers[1%s.nodes], module)
	must(w.backend.Queue("jobs").Consume(ctx, w.consume, host.ConsumeOptions{Concurrency: 4}))
	must(w.backend.Topic("news.#").Subscribe(ctx, w.consume))
	w.connectBridges(t)
	t.Cleanup(w.leaving.Wait)
	return w
}

func (w *world) startNodes(ctx context.Context, t *testing.T, settings string) {
	file := filepath.Join(t.TempDir(), "node.yaml")
	check(os.WriteFile(file, []byte(settings), 0o600))
	shared := server.Config{Listen: anyPort, STOMP: anyPort, MQTT: anyPort, AMQP: anyPort, API: true, ConfigFile: file}
	if w.nodes > 1 {
		shared.ClusterTimeout = shortWait // a closed socket's last heartbeat is due after half of this
	}
	w.servers = make([]*server.Server, w.nodes)
	var all sync.WaitGroup
	for i, c := range embedded.Members(t, w.nodes, shared) {
		if !w.durable {
			c.DataDir, c.InMemory = "", true
		}
		all.Go(func() { w.servers[i] = must(server.StartContext(ctx, c)) })
	}
	all.Wait()
	t.Cleanup(func() {
		for _, s := range w.servers {
			all.Go(s.Close)
		}
		all.Wait()
	})
}

func (w *world) startResident(t *testing.T, name string, node *server.Server, module []byte) *resident {
	ctx := t.Context()
	o := w.options(name)
	o.Module = module
	if w.store {
		o.Store = t.TempDir()
	} else {
		o.Key = must(identity.New()) // for durable subscriptions
	}
	r := &resident{Runtime: must(host.Connect(ctx, node.URL(), o))}
	t.Cleanup(func() { r.Close() })
	check(r.Ready(ctx))
	r.HandleStreams(func(s *host.IncomingStream) error {
		_, err := io.Copy(io.Discard, s)
		return err
	})
	r.lobby = must(r.Join(ctx, "lobby", host.JoinOptions{}))
	go func() {
		for event := range r.lobby.Events(ctx) {
			if m, ok := event.(*host.RoomMessage); ok {
				w.arrived(m.Text())
			}
		}
	}()
	w.follow(must(r.lobby.OpenLog(ctx, host.RoomLogOptions{Live: true})))
	return r
}

func (w *world) options(name string) host.Options {
	return host.Options{
		Name: name, Domain: "localhost", Listener: echo, Dial: w.dial, NoDirect: !w.direct, Loopback: true,
		TokenFunc: func(context.Context) (string, error) { return tokenFor(name, time.Hour), nil },
	}
}

func echo(m *host.Message) {
	if m.WantsReply() {
		m.Reply(m.Raw())
	}
}

func tokenFor(user string, lifetime time.Duration) string {
	token := auth.Token{User: user, Expires: time.Now().Add(lifetime), Names: []string{user, user + "-*"}}
	token.Rights = []destinations.Right{{Pattern: "#", Send: true, Consume: true, CreateAddress: true, Manage: true}}
	return must(token.Sign([]byte(tokenSecret)))
}

// expect returns a function that waits until a client has received the text.
func (w *world) expect(ctx context.Context, text string) (wait func()) {
	arrival := make(chan struct{})
	w.arrivals.Store(text, arrival)
	return func() {
		select {
		case <-arrival:
		case <-ctx.Done():
			panic(text + " has not arrived")
		}
	}
}

func (w *world) arrived(text string) {
	arrival, expected := w.arrivals.LoadAndDelete(text)
	if expected {
		close(arrival.(chan struct{}))
	}
}

func (w *world) consume(d *host.Delivered) error {
	w.arrived(d.Text())
	return nil
}

// round uses a feature once, with a new name. The nodes of a cluster take turns.
func (w *world) round(f feature) {
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	number := w.names.Add(1)
	f.use(&round{w, ctx, fmt.Sprintf("n%07d", number), w.servers[int(number)%w.nodes]})
	if w.virtual() {
		time.Sleep(time.Second)
	} else {
		time.Sleep(20 * time.Millisecond) // the last acknowledgements belong to this round's work
	}
}

// repeat runs so many rounds of each feature. The features keep in step, because a fast one would push what the others
// still use out of the small caches.
func (w *world) repeat(rounds int) {
	for range rounds {
		var all sync.WaitGroup
		for _, f := range w.features {
			all.Go(func() { w.round(f) })
		}
		all.Wait()
		time.Sleep(w.pause())
	}
}

func (w *world) awaitRetention() {
	time.Sleep(w.retention())
	w.leaving.Wait()
}
