package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

const farQueue = "queue://n1.localhost/q"

// A pair is two peer nodes. Tests use the queues of the second through the first.
type pair struct {
	t       *testing.T
	sockets [2]*httptest.Server
	nodes   [2]atomic.Pointer[testNode]
}

func startPair(t *testing.T, farConfig string) *pair {
	p := &pair{t: t}
	for i := range 2 {
		p.sockets[i] = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if n := p.nodes[i].Load(); n != nil {
				n.ServeHTTP(w, r)
			}
		}))
		t.Cleanup(p.sockets[i].Close)
	}
	p.start(1, farConfig)
	p.start(0, "")
	return p
}

func (p *pair) start(i int, yaml string) {
	yaml += fmt.Sprintf("\npeers: {n%d.localhost: {url: 'ws://%s/ws'}}", 1-i, p.sockets[1-i].Listener.Addr())
	p.nodes[i].Store(start(p.t, yaml, func(c *Config) { c.Domain = fmt.Sprintf("n%d.localhost", i) }))
}

func (p *pair) near() *testNode { return p.nodes[0].Load() }
func (p *pair) far() *testNode  { return p.nodes[1].Load() }

// forward sends the numbers below count.
func (p *pair) forward(count int) {
	to := must(address.Queue(farQueue))
	for i := range count {
		check(p.t, p.near().broker().Send(to, &broker.Message{To: to, Body: fmt.Append(nil, i)}))
	}
}

func (p *pair) farHolds(waiting, unacknowledged int) {
	p.t.Helper()
	eventually(p.t, fmt.Sprintf("%d wait and %d are unacknowledged", waiting, unacknowledged), func() bool {
		s := p.far().broker().Stats()
		return s.Waiting == waiting && s.Unacknowledged == unacknowledged
	})
}

type deliveries chan *broker.Delivery

func (c deliveries) Deliver(d *broker.Delivery) { c <- d }

func (p *pair) consume(o broker.ConsumerOptions, credit int) (broker.Consumer, deliveries) {
	got := make(deliveries, credit)
	c := must(must(p.near().broker().Queue(must(address.Queue(farQueue)))).Consume(got, o))
	c.Grant(credit)
	return c, got
}

func receive[T any](t *testing.T, c chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(timeouts.Long):
		t.Fatal("timed out waiting for a message")
	}
	return value
}

func (c deliveries) next(t *testing.T, number, attempt int) *broker.Delivery {
	t.Helper()
	d := receive(t, c)
	if body := string(d.Message.Body); body != fmt.Sprint(number) || d.Attempt != attempt {
		t.Fatalf("got attempt %d of message %s, want attempt %d of %d", d.Attempt, body, attempt, number)
	}
	return d
}

func TestPeerQueueOutcomes(t *testing.T) {
	p := startPair(t, "")
	p.forward(6)
	c, got := p.consume(broker.ConsumerOptions{}, 4)
	p.farHolds(2, 4)
	accept := broker.Batch{Settlements: []broker.Settlement{{Delivery: got.next(t, 0, 1)}}}
	check(t, broker.CommitWait(p.near().broker(), accept))
	if err := broker.CommitWait(p.near().broker(), accept); !errors.Is(err, broker.ErrSettled) {
		t.Errorf("a second commit gave %v", err)
	}
	got.next(t, 1, 1).Reject()
	got.next(t, 2, 1).Return(true)
	c.Close()
	p.farHolds(5, 0) // with the dead letter
	_, got = p.consume(broker.ConsumerOptions{}, 2)
	if !got.next(t, 2, 2).Again || got.next(t, 3, 1).Again {
		t.Error("only the failed message should be marked as redelivered")
	}
	p.near().Close()
	p.farHolds(5, 0)
}

func TestPeerQueueOverSTOMPAndMQTT(t *testing.T) {
	p := startPair(t, "addressSettings: [{match: q, maxMessages: 6}]")
	s, m := p.near().login("stomp", "", ""), p.near().login("mqtt3", "", "")
	for i := 1; i <= 3; i++ {
		fmt.Fprintf(m.conn, "\x32%c\x00%c%s\x00%cm", len(farQueue)+5, len(farQueue), farQueue, i)
	}
	for i := 1; i <= 3; i++ {
		contains(t, m.next(), fmt.Sprint("40 000", i))
	}
	destination := "destination:" + strings.Replace(farQueue, ":", `\c`, 1)
	for i := range 4 {
		fmt.Fprintf(s.conn, "SEND\n%s\nn:%d\nreceipt:%[2]d\n\ns%[2]d\x00", destination, i)
	}
	for i := range 3 {
		contains(t, s.next(), fmt.Sprint("RECEIPT\nreceipt-id:", i))
	}
	refusal := s.next()
	contains(t, refusal, "receipt-id:3")
	contains(t, refusal, "maxMessages")

	s = p.near().login("stomp", "", "")
	fmt.Fprintf(s.conn, "SUBSCRIBE\nid:1\n%s\nselector:n = 2\nbrowser:true\n\n\x00", destination)
	fmt.Fprintf(s.conn, "SUBSCRIBE\nid:2\n%s\nselector:n >= 0\n\n\x00", destination)
	for _, want := range []string{"\ns2", "browser:end", "\ns0", "\ns1", destination} {
		contains(t, s.next(), want)
	}
	fmt.Fprintf(m.conn, "\x82%c\x00\x09\x00%c%s\x00", len(farQueue)+5, len(farQueue), farQueue)
	contains(t, m.next(), "90 0009")
	contains(t, m.next(), farQueue+"m")
	p.farHolds(0, 0)
}

func TestMessageOptionsFromGo(t *testing.T) {
	p := startPair(t, "")
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	me := must(host.Connect(ctx, p.near().URL(), host.Options{Domain: "n0.localhost", NoDirect: true}))
	defer me.Close()
	got := make(chan *host.Delivered, 8)
	handler := func(d *host.Delivered) error { got <- d; return nil }
	values := map[string]any{"n": 7, "l": int64(1), "b": int8(1), "f": float32(1.1), "d": 0.1, "ok": true, "s": "7"}
	for _, node := range []string{"", "n1.localhost"} {
		q := me.Queue("queue://" + node + "/q")
		check(t, q.Send(ctx, "later", host.Properties{Values: values, Delay: time.Hour}))
		check(t, q.Send(ctx, "low", host.Properties{Values: values, Priority: new(0), MessageID: "id"}))
		check(t, q.Send(ctx, "plain"))
		var browsed []string
		for d, err := range q.Browse(ctx) {
			browsed = append(browsed, must(d, err).Text())
		}
		contains(t, fmt.Sprint(browsed), "[plain low]")
		must(q.Consume(ctx, handler, host.ConsumeOptions{Selector: "n = 7 AND ok"}))
		d := receive(t, got)
		if !reflect.DeepEqual(d.Values, values) || d.MessageID != "id" || *d.Priority != 0 || d.From != q.Address() {
			t.Errorf("got %+v", d)
		}
		must(me.Topic("topic://"+node+"/t.*").Subscribe(ctx, handler, host.ConsumeOptions{Selector: "JMSType = 'a'"}))
		check(t, me.Topic("topic://"+node+"/t.1").Publish(ctx, ""))
		check(t, me.Topic("topic://"+node+"/t.2").Publish(ctx, "", host.Properties{Type: "a", Delay: 1}))
		contains(t, receive(t, got).From, "topic://"+node+"/t.2")
	}
	_, err := me.Topic("topic://n1.localhost/t").Subscribe(ctx, handler, host.ConsumeOptions{Durable: "d"})
	contains(t, fmt.Sprint(err), "UNSUPPORTED(durable)")
	for want, invalid := range map[string]host.Properties{
		"Priority": {Priority: new(10)}, "Delay": {Delay: -1}, `property "a"`: {Values: map[string]any{"a": nil}},
	} {
		contains(t, fmt.Sprint(me.Queue("q").Send(ctx, "", invalid)), want)
	}
}

func TestPeerQueueNeedsLocalPermission(t *testing.T) {
	p := startPair(t, "")
	p.start(0, withTokens)
	s := p.near().login("stomp", "", token("alice", nil))
	fmt.Fprint(s.conn, "SUBSCRIBE\nid:1\ndestination:queue\\c//n1.localhost/q\n\n\x00")
	contains(t, s.next(), "NOT_AUTHORIZED(consume)")
}

func TestAPeersQueueIsReachedWithMergedSlashes(t *testing.T) {
	p := startPair(t, "")
	config := fmt.Sprintf("api: true\npeers: {n1.localhost: {url: 'ws://%s/ws'}}", p.sockets[1].Listener.Addr())
	check(t, p.near().reload(config))
	w, merged := httptest.NewRecorder(), strings.Replace(farQueue, "//", "/", 1)
	p.near().ServeHTTP(w, httptest.NewRequest("POST", "/api/v1/queues/"+merged, strings.NewReader("x")))
	contains(t, w.Body.String(), `"at":"`+farQueue)
	p.farHolds(1, 0)
}
