package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

const testSecret = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="

// hookFor returns an entry of the webhooks section. The URL's path is the webhook's name.
func hookFor(name, from string, more ...string) string {
	keys := append([]string{"name: " + name, "from: '" + from + "'", "secret: " + testSecret,
		"url: 'http://endpoint.test/" + name + "?token=hidden'"}, more...)
	return "\n  - {" + strings.Join(keys, ", ") + "}"
}

// A request is what the endpoint got.
type request struct {
	envelope
	*http.Request
	id, text string
	body     []byte
	at       time.Duration
}

// A fixture is a broker with webhooks, and their endpoint. They use synctest's clock, so HTTP runs over pipes.
type fixture struct {
	t        *testing.T
	broker   *broker.Memory
	resolver *destinations.Resolver
	service  *Service
	stop     func()
	began    time.Time
	conns    chan net.Conn
	down     atomic.Bool // connections are refused
	dials    atomic.Int64

	mu       sync.Mutex
	log      strings.Builder
	requests []request
}

// withFixture runs a test. answer returns the status, or 0 if it has answered by itself.
func withFixture(t *testing.T, yaml string, answer func(http.ResponseWriter, request) int, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		b := &fixture{t: t, broker: &broker.Memory{Budget: budget.New(64 << 20)}, began: time.Now()}
		b.conns = make(chan net.Conn)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if status := answer(w, b.record(r)); status != 0 {
				w.WriteHeader(status)
			}
		})}
		go func() { _ = server.Serve(b) }()
		var err error
		b.resolver, err = destinations.New("localhost", destinations.Config{}, b.broker)
		b.must(err)
		ctx, cancel := context.WithCancel(context.Background())
		b.service = New(ctx, Options{
			Broker: b.broker, Resolver: b.resolver, Budget: b.broker.Budget,
			Logger: slog.New(slog.NewTextHandler(b, nil)), Dial: b.dial,
		})
		b.stop = func() {
			cancel()
			b.service.Wait()
		}
		defer func() {
			b.stop()
			server.Close()
			time.Sleep(time.Hour) // for the handlers, and the broker's timers
			if left := b.broker.Budget.UsedBy(budget.Buffers); left != 0 {
				t.Errorf("%d bytes of buffers are still charged", left)
			}
			if log := b.logged(); strings.Contains(log, "hidden") || strings.Contains(log, testSecret[6:30]) {
				t.Errorf("the log shows a secret: %s", log)
			}
		}()
		b.configure(yaml)
		test(b)
	})
}

func always(status int) func(http.ResponseWriter, request) int {
	return func(http.ResponseWriter, request) int { return status }
}

func (b *fixture) Addr() net.Addr { return &net.TCPAddr{} }

func (b *fixture) Close() error {
	close(b.conns)
	return nil
}

func (b *fixture) Accept() (net.Conn, error) {
	if conn, ok := <-b.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (b *fixture) dial(context.Context, string, string) (net.Conn, error) {
	if b.dials.Add(1); b.down.Load() {
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	b.conns <- far
	return near, nil
}

func (b *fixture) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.Write(p)
}

func (b *fixture) logged() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log.String()
}

func (b *fixture) record(r *http.Request) request {
	got := request{Request: r, id: r.Header.Get("webhook-id"), at: time.Since(b.began)}
	got.body, _ = io.ReadAll(r.Body)
	if err := json.Unmarshal(got.body, &got.envelope); err != nil {
		b.t.Errorf("the body %q is not JSON: %v", got.body, err)
	}
	got.text = *cmp.Or(got.Data.Text, new(""))
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests = append(b.requests, got)
	return got
}

func (b *fixture) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

func (b *fixture) configure(yaml string) {
	b.t.Helper()
	c, err := destinations.ReadConfig(strings.NewReader(yaml))
	b.must(err)
	b.must(b.resolver.Configure("localhost", c))
	all, err := Load(&c, b.resolver)
	b.must(err)
	b.service.Configure(all)
}

func (b *fixture) at(name string) address.Destination {
	b.t.Helper()
	to, err := b.resolver.Resolve(destinations.Request{
		Transport: destinations.Native, Name: name, Use: destinations.Send,
	})
	b.must(err)
	return to.Destination
}

func (b *fixture) post(to string, m broker.Message) {
	b.t.Helper()
	m.To, m.QoS = b.at(to), 1
	b.must(b.broker.Send(m.To, &m))
}

func (b *fixture) send(to string, texts ...string) {
	b.t.Helper()
	for _, text := range texts {
		b.post(to, broker.Message{Body: []byte(text), Text: true})
	}
}

// after lets time pass, and returns all requests so far.
func (b *fixture) after(d time.Duration) []request {
	time.Sleep(d)
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.requests)
}

func (b *fixture) waiting(queue string) []*broker.Message {
	b.t.Helper()
	messages, _, err := b.broker.Peek(b.at(queue), 0)
	b.must(err)
	return messages
}

func (b *fixture) expect(what string, got, want any) {
	b.t.Helper()
	if got != want {
		b.t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (b *fixture) expectLog(part string) {
	b.t.Helper()
	if log := b.logged(); !strings.Contains(log, part) {
		b.t.Errorf("the log lacks %q:\n%s", part, log)
	}
}

// summary lists requests in sorted order, each as its path and text.
func summary(requests []request) string {
	var all []string
	for _, r := range requests {
		all = append(all, r.URL.Path[1:]+":"+r.text)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}
