package conservationtest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// outageConfig leaves the retries at their defaults.
const outageConfig = `
events: {publish: [logs]}
webhooks:
  - {name: events, from: 'topic:///$SYS.events.#', url: 'http://%[1]s', secret: '%[2]s'}
  - {name: queue, from: 'queue:///jobs', url: 'http://%[1]s', secret: '%[2]s'}
  - {name: topic, from: 'topic:///news.*', url: 'http://%[1]s', secret: '%[2]s'}
`

// A backend is the endpoint of all those webhooks. It knows a message by its text, and an event by its room.
type backend struct {
	t       *testing.T
	address string
	server  *http.Server

	mu       sync.Mutex
	ids      map[string]string // by the body of a request
	bodies   map[string]string // by webhook-id
	repeats  map[string]int    // by the first word of the name
	seen     map[string]bool   // since the last listen
	accepted map[string]bool
	messages map[string]string // the ID of each
}

// listen answers every request with a status, or never if that is 0.
func (b *backend) listen(status int) {
	b.close()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seen = map[string]bool{}
	b.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p, ok := readHookRequest(r); ok {
			b.record(p, status)
		}
		if status == 0 {
			<-r.Context().Done()
			panic(http.ErrAbortHandler)
		}
		w.WriteHeader(status)
	})}
	go b.server.Serve(must(net.Listen("tcp", b.address)))
}

func (b *backend) close() {
	if b.server != nil {
		b.server.Close()
	}
}

func (b *backend) record(p hookRequest, status int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	name := cmp.Or(p.Data.Room, p.Data.Text)
	if p.Type == "message" {
		b.messages[name] = cmp.Or(b.messages[name], p.id)
	}
	if earlier := cmp.Or(b.messages[name], b.ids[p.raw], p.id); earlier != p.id {
		b.t.Errorf("%s came as %s, and again as %s", name, earlier, p.id)
	}
	if earlier, repeated := b.bodies[p.id]; repeated && earlier != p.raw {
		b.t.Errorf("the ID %s was used for %s and for %s", p.id, earlier, p.raw)
	} else if repeated {
		b.repeats[strings.Split(name, ".")[0]]++
	}
	b.ids[p.raw], b.bodies[p.id], b.seen[name] = p.id, p.raw, true
	if status == http.StatusOK {
		b.accepted[name], b.accepted[p.id] = true, true
	}
}

// awaitAll waits until a set has all the names.
func (b *backend) awaitAll(set *map[string]bool, names []string) {
	await(func() string {
		b.mu.Lock()
		defer b.mu.Unlock()
		if i := slices.IndexFunc(names, func(name string) bool { return !(*set)[name] }); i >= 0 {
			return "LOST: " + names[i] + " does not reach the endpoint"
		}
		return ""
	})
}

// A domain is one node or a cluster.
type domain struct{ *testbed.Cluster }

func startDomain(t *testing.T, size int, config string, prepare ...func(*testbed.Node)) domain {
	var nodes []*testbed.Node
	for range size {
		n := &testbed.Node{}
		n.Files, n.Timeout = map[string]string{"node.yaml": config}, testclient.Timeout
		n.Args = []string{cmp.Or(*binary, must(os.Executable())), "serve", "--config", "node.yaml", "--data", "data",
			"--listen", testbed.AnyPort, "--stomp", testbed.AnyPort}
		nodes = append(nodes, n)
	}
	d := domain{testbed.FormCluster(t, nodes...)}
	for _, n := range nodes {
		n.Args = append(n.Args, "--api") // last, because TestMain reads the other flags in pairs
		for _, p := range prepare {
			p(n)
		}
		t.Cleanup(func() {
			if n.Close(); t.Failed() || strings.Contains(n.Output(), "DATA RACE") {
				t.Error("a node's log:\n", n.Output())
			}
		})
	}
	d.Start()
	return d
}

// killOwner restarts it, in a cluster once another node has taken over.
func (d domain) killOwner() {
	owner := d.Owner()
	d.Kill(owner)
	if len(d.Nodes) > 1 {
		d.Owner()
	}
	must(0, d.Nodes[owner].Start())
}

// send makes messages and log changes through the HTTP API, and returns their names once they are confirmed.
func (d domain) send(round int) (names []string) {
	for i := range 5 {
		for kind, route := range map[string]string{"job": "queues/jobs", "news": "topics/news.a", "room": "logs/"} {
			name := fmt.Sprint(kind, ".", round, ".", i)
			await(func() string {
				origin := d.Nodes[i%len(d.Nodes)].HTTP()
				request := must(http.NewRequest(http.MethodPost, origin+"/api/v1/"+route, strings.NewReader(name)))
				if request.Close = true; kind == "room" {
					request.URL.Path += name
				} else {
					request.Header.Set("Idempotency-Key", name)
				}
				response := must(http.DefaultClient.Do(request))
				defer response.Body.Close()
				if response.StatusCode != http.StatusOK {
					return string(must(io.ReadAll(response.Body)))
				}
				return ""
			})
			names = append(names, name)
		}
	}
	return names
}

// witness opens the durable subscription that says which events there were.
func (d domain) witness(receive func(*testclient.Delivery)) testclient.Client {
	c := testclient.ConnectSTOMP(testclient.Login{
		Node: d.Nodes[d.Owner()], ID: "witness", Durable: true, Manual: true, Receive: receive,
	})
	must(0, c.Subscribe(testclient.Source{From: "topic:///$SYS.events.#"}))
	return c
}

// The endpoint is silent, then refuses connections, then fails every request, while the queue owner is killed twice.
// Every message and event must arrive, and a repeat must have the ID of the first request.
func TestWebhookOutage(t *testing.T) {
	tier.Integration(t)
	for name, size := range map[string]int{"one node": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) {
			if size > 1 {
				tier.Long(t) // two failovers take half a minute
			}
			t.Parallel()
			var r run
			if r.try(func() { playOutage(t, size) }); r.err != nil {
				t.Error(r.err)
			}
		})
	}
}

func playOutage(t *testing.T, size int) {
	b := &backend{
		t: t, address: ports.Reserve(t, 1)[0], ids: map[string]string{}, bodies: map[string]string{},
		repeats: map[string]int{}, accepted: map[string]bool{}, messages: map[string]string{},
	}
	b.listen(0)
	defer b.close()
	d := startDomain(t, size, fmt.Sprintf(outageConfig, b.address, webhookSecret))
	d.witness(func(*testclient.Delivery) {}).Close()
	names, began := d.send(0), time.Now()
	b.awaitAll(&b.seen, names)

	d.killOwner()
	b.close()
	names = append(names, d.send(1)...)
	time.Sleep(time.Until(began.Add(leastOutage() / 3)))
	b.listen(http.StatusInternalServerError)
	names = append(names, d.send(2)...)
	b.awaitAll(&b.seen, names)
	time.Sleep(time.Until(began.Add(leastOutage() * 2 / 3)))

	names = append(names, d.send(3)...)
	d.killOwner()
	names = append(names, d.send(4)...)
	time.Sleep(time.Until(began.Add(leastOutage())))
	down := time.Since(began)
	b.listen(http.StatusOK)
	b.awaitAll(&b.accepted, names)

	events := make(chan string, 1000)
	defer d.witness(func(got *testclient.Delivery) {
		var event struct{ ID string }
		_ = json.Unmarshal([]byte(got.Body), &event) // the endpoint then lacks the empty ID
		events <- event.ID
	}).Close()
	var ids []string
	await(func() string {
		for len(events) > 0 {
			ids = append(ids, <-events)
		}
		if len(ids) < len(names)/3 {
			return fmt.Sprintf("the witness has only %d events", len(ids))
		}
		return ""
	})
	b.awaitAll(&b.accepted, ids)

	b.mu.Lock()
	defer b.mu.Unlock()
	t.Logf("down for %v: %d IDs for %d messages and log changes; repeats: %v", down, len(b.bodies), len(names), b.repeats)
	if len(b.repeats) != 3 {
		t.Error("each of the three webhooks must have repeated a request")
	}
}

// leastOutage is how long the endpoint stays down at least.
func leastOutage() time.Duration {
	if tier.IsLong() {
		return time.Minute
	}
	return 0
}
