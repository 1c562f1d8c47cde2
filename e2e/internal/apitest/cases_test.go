package apitest

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// pair is two listening runtimes and an unused queue.
type pair struct {
	t           *testing.T
	node, queue string
	a, b        *testbed.Runtime
}

type (
	message = control.Call
	action  func(pair) string
)

// cases must give the same result in every combination of Go and JavaScript.
var cases = []struct {
	name string
	run  action
	want string
}{
	{"text", request(message{Body: "é\x00😀"}), "200 text é\x00😀"},
	{"empty text", request(message{}), "200 text"},
	{"text with a BOM", request(message{Body: "\ufeffa"}), "200 text \ufeffa"},
	{"text that looks like JSON", request(message{Body: "[1]"}), "200 text [1]"},
	{"bytes", request(message{Form: "bytes", Body: "abc"}), "200 bytes abc"},
	{"empty bytes", request(message{Form: "bytes"}), "200 bytes"},
	{"JSON", request(message{Form: "json", Body: `{"b":[1.5,"<"],"a":{}}`}), `200 json {"b":[1.5,"<"],"a":{}}`},
	{"null", request(message{Form: "json", Body: "null"}), "200 json null"},
	{"status 201", request(message{Body: `{"id":"x","status":201}`}), `201 text {"id":"x","status":201}`},
	{"status 404", request(message{Body: `{"id":"x","status":404}`}), "not-found"},
	{"status 500", request(message{Body: `{"id":"x","status":500}`}), "refused"},
	{"no response", request(message{Body: `{"id":"x","silent":true}`, Deadline: 3000}), "no-answer maybe"},

	{"send", send(message{}), "delivered"},
	{"known type", send(message{Type: "update"}), "delivered"},
	{"unknown type", send(message{Type: "upsert"}), "bad-option"},
	{"longest lane", send(message{Lane: strings.Repeat("é", 32)}), "delivered"},
	{"lane too long", send(message{Lane: strings.Repeat("é", 33)}), "bad-option"},
	{"too big", send(message{Form: "bytes", Body: "x", Repeat: 17 << 20}), "too-big"},
	{"malformed address", send(message{To: "not an address"}), "bad-address"},
	{"unknown name", send(message{To: "hyperty://localhost/nobody", Deadline: 3000}), "not-found"},
	{"no listener", func(p pair) string { return send(message{To: p.b.Address + "/none"})(p) }, "no-listener"},
	{"to itself", func(p pair) string { return request(message{To: p.a.Address, Body: "a"})(p) }, "200 text a"},
	{"after close", sendAfterClose, "closed"},
	{"small beside large", smallBesideLarge, "delivered delivered"},
	{"send cycle", cycle("send"), "succeeded"},
	{"request cycle", cycle("request"), "deadlock"},

	{"name in use here", func(p pair) string { return register(p.a, p.a.Address) }, "bad-address"},
	{"name in use elsewhere", func(p pair) string { return register(p.a, p.b.Address) }, "name-taken"},
	{"wildcard for a domain", func(p pair) string { return register(p.a, "*") }, "unsupported-address"},
	{"URL without a scheme", connect("%s"), "ready"},
	{"URL with a trailing slash", connect("ws://%s/ws/"), "ready"},
	{"HTTP URL", connect("http://%s/"), "ready"},
	{"URL of another scheme", connect("ftp://%s"), "bad-option"},

	{"queue: JSON", publish(message{Form: "json", Body: `{"n":1}`}), `application/json {"n":1}`},
	{"queue: bytes", publish(message{Form: "bytes", Body: "abc"}), "abc"},
	{"queue: BOM", publish(message{Body: "\ufeffa"}), "\ufeffa"},
	{"queue: headers", publish(message{Headers: map[string]string{"k": "é", "K": ""}}), "map[K: k:é]"},
	{"queue: negative TTL", publish(message{TTL: -1}), "bad-option"},
	{"queue: TTL below 1 ms", shortTTL, "fresh"},
	{"queue: repeated header", repeatedHeader, "first"},
	{"queue: failing handler", redelivery, "false true"},
}

func TestCases(t *testing.T) {
	s := startSystem(t)
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, 8)
	for _, c := range cases {
		for _, from := range s.drivers {
			for _, to := range s.drivers {
				slots <- struct{}{}
				running.Go(func() {
					defer func() { <-slots }()
					t.Run(fmt.Sprintf("%s/%s to %s", c.name, from.Language, to.Language), func(t *testing.T) {
						p := pair{t: t, node: s.node, queue: testbed.Unique("queue:///q")}
						p.a = from.Connect(t, control.Options{URL: s.node}).Listen()
						p.b = to.Connect(t, control.Options{URL: s.node, Name: testbed.Unique("b")}).Listen()
						if got := strings.TrimSpace(c.run(p)); got != c.want {
							t.Errorf("got %q, want %q", got, c.want)
						}
					})
				})
			}
		}
	}
}

func describe(e control.Event) string {
	switch {
	case e.Maybe:
		return e.Code + " maybe"
	case e.Status != 0:
		return fmt.Sprint(e.Status, " ", e.Form, " ", e.Body)
	}
	return cmp.Or(e.Code, e.Outcome, "ready")
}

func (p pair) call(kind string, m message) string {
	m.Kind, m.To = kind, cmp.Or(m.To, p.b.Address)
	return describe(p.a.Call(m))
}

func send(m message) action    { return func(p pair) string { return p.call("send", m) } }
func request(m message) action { return func(p pair) string { return p.call("request", m) } }

func register(r *testbed.Runtime, name string) string {
	return describe(r.Try(control.Command{Op: "register", Name: name}))
}

func connect(format string) action {
	return func(p pair) string {
		r, url := p.a.Driver.NewRuntime(p.t), fmt.Sprintf(format, strings.Split(p.node, "/")[2])
		if done := r.Try(control.Command{Op: "connect", Options: control.Options{URL: url}}); done.Error != "" {
			return describe(done)
		}
		return describe(r.Try(control.Command{Op: "ready"}))
	}
}

// sendAfterClose has a listener send when it wakes up in its closed runtime.
func sendAfterClose(p pair) string {
	script := control.Script{ID: "x", Gate: "g", Nested: &message{ID: "late", Kind: "send", To: p.a.Address}}
	p.a.Post(message{Kind: "send", To: p.b.Address, Body: encode(script)})
	p.b.Await(control.Received, "x")
	p.b.Do("close", "")
	return describe(p.b.Await(control.Settled, "late"))
}

func smallBesideLarge(p pair) string {
	large := p.a.Post(message{Kind: "send", To: p.b.Address, Body: "x", Repeat: 5_000_000})
	return p.call("send", message{Body: "hi"}) + " " + describe(p.a.Await(control.Settled, large))
}

// cycle has both listeners wait for a call to each other.
func cycle(kind string) action {
	return func(p pair) string {
		peers := map[*testbed.Runtime]*testbed.Runtime{p.a: p.b, p.b: p.a}
		for r, peer := range peers {
			inner := message{ID: "inner", Kind: kind, To: peer.Address, Deadline: 20_000}
			script := control.Script{ID: "x", Gate: "g", Nested: &inner}
			r.Post(message{Kind: "send", To: r.Address, Body: encode(script)})
			r.Await(control.Received, "x")
		}
		for r := range peers {
			r.Do("unblock", "g")
		}
		a, b := p.a.Await(control.Settled, "inner"), p.b.Await(control.Settled, "inner")
		return cmp.Or(a.Code, b.Code, "succeeded")
	}
}

func (p pair) enqueue(m message) string {
	m.To = p.queue
	return p.call("publish", m)
}

func (p pair) consume(n int) []control.Event {
	p.b.Do("consume", p.queue)
	return p.b.AwaitN(control.Received, n)
}

func publish(m message) action {
	return func(p pair) string {
		if result := p.enqueue(m); result != "delivered" {
			return result
		}
		got := p.consume(1)[0]
		if len(got.Headers) > 0 {
			return fmt.Sprint(got.Headers)
		}
		return got.Form + " " + got.Body
	}
}

func shortTTL(p pair) string {
	if result := p.enqueue(message{Body: "expired", TTL: 0.5}); result != "delivered" {
		return result
	}
	time.Sleep(10 * time.Millisecond) // any longer wait gives the same result
	return publish(message{Body: "fresh"})(p)
}

func redelivery(p pair) string {
	p.enqueue(message{Body: `{"id":"x","throw":true}`})
	got := p.consume(2)
	return fmt.Sprint(got[0].Redelivered, got[1].Redelivered)
}

// repeatedHeader publishes by MQTT 5, because neither client can repeat a header.
func repeatedHeader(p pair) string {
	ctx, cancel := context.WithTimeout(p.t.Context(), testbed.Timeout)
	defer cancel()
	socket, _, err := websocket.Dial(ctx, p.node, &websocket.DialOptions{Subprotocols: []string{"mqtt"}})
	if err != nil {
		p.t.Fatal(err)
	}
	defer socket.CloseNow()
	c := testclient.MQTTConn{Conn: testclient.NewConn(websocket.NetConn(ctx, socket, websocket.MessageBinary)), V5: true}
	testclient.Must(c.Login(testbed.Unique("mqtt"), testclient.CleanStart, nil))
	const properties = "\x26\x00\x01k\x00\x05first\x26\x00\x01k\x00\x04last"
	c.Put(testclient.MQTTPublish, testclient.MQTTString(p.queue), []byte{byte(len(properties))}, []byte(properties+"body"))
	if err := c.Flush(); err != nil {
		p.t.Fatal(err)
	}
	return p.consume(1)[0].Headers["k"]
}
