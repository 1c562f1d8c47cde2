package main

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Every row of the conformance table.
func TestVectors(t *testing.T) {
	code, out, problems := once("", "address", "--vectors", "../../runtime/address/testdata/addressing-vectors.json")
	if code != 0 || !strings.HasSuffix(out, "167 passed, 0 failed\n") {
		t.Errorf("%d %s\n%s", code, problems, out)
	}
}

func TestAddress(t *testing.T) {
	file := tempFile(t, "node.yaml", "peers: {b.example: {}}\naddresses: [\"topic:///news\"]\n")
	for _, row := range []struct{ args, out, problem string }{
		{"address /queue/orders", "queue:///orders\n  name       orders\n  type       anycast\n", ""},
		{"address --config " + file + " news", "declared in the configuration", ""},
		{"address --config " + file + " queue://b.example/x", "node       b.example", ""},
		{"address --transport mqtt --op consume a/+", "a pattern", ""},
		{"address --transport mqtt a/+", "", "MALFORMED(wildcard-in-name): cannot send to a name with wildcards"},
		{"address --transport smtp a", "", "--transport smtp: expected"},
		{"address --op consume /topic/a.>", "topic:///a.#", ""},
		{"address --op consume /topic/a.>.b", "", "must be the last word"},
		{"address --op consume /queue/a.>", "", "wildcard-anycast"},
		{"address --op eat a", "", "--op eat"},
		{"address", "", "give a name"},
		{"address --vectors nowhere.json", "", "nowhere.json"},
	} {
		code, out, problems := once("", strings.Fields(row.args)...)
		if !strings.Contains(out, row.out) || !strings.Contains(problems, row.problem) || (code == 0) != (row.problem == "") {
			t.Errorf("%s: %d\n%s%s", row.args, code, out, problems)
		}
	}
}

func TestPasscode(t *testing.T) {
	if code, out, problems := once("secret\n", "passcode"); code != 0 || !strings.HasPrefix(out, "$2a$") || strings.Contains(out, "secret") {
		t.Errorf("%d %s%s", code, out, problems)
	}
	if code, _, problems := once("", "passcode"); code == 0 || !strings.Contains(problems, "no passcode") {
		t.Errorf("%d %s", code, problems)
	}
}

// TestQueuesAndTopics has programs share a node's destinations by hyroute itself.
func TestQueuesAndTopics(t *testing.T) {
	file := tempFile(t, "node.yaml", "")
	node := start(t, "serve", "--no-web", "--listen", "127.0.0.1:0", "--config", file)
	url := node.url(t)
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	alice := join(ctx, t, url, host.Options{Name: "alice"})
	bob := join(ctx, t, url, host.Options{Name: "bob", Key: testclient.Must(identity.New())})
	got := make(chan *host.Delivered, 100)
	take := func(d *host.Delivered) error {
		got <- d
		if d.Text() == "bad" && !d.Redelivered {
			return errors.New("once more")
		}
		return nil
	}
	orders := alice.Queue("orders")
	for _, text := range []string{"before", "bad"} {
		check(t, orders.Send(ctx, text, host.Properties{Headers: map[string]string{"a": "b"}, ReplyTo: "answers"}))
	}
	c, err := bob.Queue("queue://orders").Consume(ctx, take)
	check(t, err)
	for _, want := range []string{"before", "bad", "bad"} {
		if d := next(t, got); d.Text() != want || d.From != orders.Address() || d.Headers["a"] != "b" || d.ReplyTo != "queue:///answers" {
			t.Errorf("%+v, and not %s", d, want)
		}
	}
	if err := c.Close(ctx); err != nil {
		t.Error(err)
	}
	durable := host.ConsumeOptions{Durable: "mine"}
	news, err := bob.Topic("news.#").Subscribe(ctx, take, durable)
	check(t, err)
	if err := news.Close(ctx); err != nil {
		t.Error(err)
	}
	check(t, alice.Topic("news.today").Publish(ctx, map[string]int{"n": 1}))
	if news, err = bob.Topic("news.#").Subscribe(ctx, take, durable); err != nil {
		t.Fatal(err)
	}
	var body struct{ N int }
	if d := next(t, got); d.JSON(&body) != nil || body.N != 1 || d.ContentType != "application/json" || d.From != "topic:///news.today" {
		t.Errorf("%+v %s", d, d.Body)
	}
	if err := news.Forget(ctx); err != nil {
		t.Error(err)
	}
	for name, want := range map[string]string{"queue://nowhere/x": "UNKNOWN_HOST(nowhere)", "topic://x": "TYPE_CONFLICT", "": "MALFORMED(empty-name)"} {
		if err := alice.Queue(name).Send(ctx, "x"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", name, err)
		}
	}
	if err := alice.Topic("a.*").Publish(ctx, "x"); !errors.Is(err, &host.Error{Code: host.Refused}) {
		t.Errorf("nothing can be sent to a pattern: %v", err)
	}
	if _, err := alice.Queue("x").Consume(ctx, nil); !errors.Is(err, &host.Error{Code: host.BadOption}) {
		t.Errorf("nobody takes the messages: %v", err)
	}
	// X16: answers to a queue that only one program has.
	answers, err := alice.TemporaryQueue(ctx)
	check(t, err)
	if _, err := answers.Consume(ctx, take); err != nil {
		t.Fatal(err)
	}
	check(t, alice.Queue("questions").Send(ctx, "?", host.Properties{ReplyTo: answers.Address()}))
	if _, err := bob.Queue("questions").Consume(ctx, func(d *host.Delivered) error { return bob.Queue(d.ReplyTo).Send(ctx, "!") }); err != nil {
		t.Fatal(err)
	}
	if d := next(t, got); d.Text() != "!" {
		t.Errorf("%+v", d)
	}
	// A consumer that dies leaves what it had to others.
	dying := join(ctx, t, url, host.Options{Name: "dying"})
	held := make(chan *host.Delivered, 10)
	if _, err := dying.Queue("left").Consume(ctx, func(d *host.Delivered) error {
		held <- d
		<-ctx.Done()
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	check(t, alice.Queue("left").Send(ctx, "x"))
	next(t, held)
	go dying.Close()
	if _, err := bob.Queue("left").Consume(ctx, take); err != nil {
		t.Fatal(err)
	}
	if d := next(t, got); d.Text() != "x" || !d.Redelivered {
		t.Errorf("%+v", d)
	}
	// A reload counts whole, or not at all, and says so.
	check(t, os.WriteFile(file, []byte("addresses: [x]\n"), 0o600))
	check(t, sendSIGHUP())
	node.awaitLog(ctx, t, "CONFIG_TYPE_MISSING(x)")
}

func next(t *testing.T, got <-chan *host.Delivered) *host.Delivered {
	t.Helper()
	select {
	case d := <-got:
		return d
	case <-time.After(timeouts.Long):
		t.Fatal("nothing came")
		return nil
	}
}

// TestQueueOfAnotherNode: what is sent to a destination of another node is passed on to it, by the very names that it has (Q-3, D-2).
func TestQueueOfAnotherNode(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	at := ports.Reserve(t, 2)
	var last *running
	serve := func(at, domain, config string) string {
		file := tempFile(t, "node.yaml", config)
		last = start(t, "serve", "--no-web", "--listen", at, "--domain", domain, "--config", file)
		return last.url(t)
	}
	config := "peers: {a.example: {url: \"ws://" + at[0] + "/ws\"}}\naddressSettings: [{match: closed, autoCreateAddresses: false}]"
	b := serve(at[1], "b.example", config)
	other := last
	a := serve(at[0], "a.example", "peers: {b.example: {url: \"ws://"+at[1]+"/ws\"}, \"[::1]:5672\": {url: \"ws://"+at[1]+"/ws\", domain: b.example}}")
	got := make(chan *host.Delivered, 1)
	receiver := join(ctx, t, b, host.Options{Domain: "b.example"})
	if _, err := receiver.Queue("orders").Consume(ctx, func(d *host.Delivered) error {
		got <- d
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	sender := join(ctx, t, a, host.Options{Domain: "a.example"})
	properties := host.Properties{Headers: map[string]string{"a": "b"}}
	check(t, sender.Queue("queue://B.example/orders").Send(ctx, "x", properties))
	if d := next(t, got); d.Text() != "x" || d.From != "queue:///orders" || d.Headers["a"] != "b" {
		t.Errorf("%+v", d)
	}
	if err := sender.Queue("queue://b.example/closed").Send(ctx, "x"); err == nil || !strings.Contains(err.Error(), "NO_AUTOCREATE(broker)") {
		t.Errorf("the other node decides: %v", err)
	}
	if err := sender.Queue("queue://[::1]:5672/orders").Send(ctx, "by another name"); err != nil {
		t.Error(err)
	} else if d := next(t, got); d.Text() != "by another name" {
		t.Errorf("%+v", d)
	}
	// What is sent while the other node is started again waits for it.
	other.stop()
	<-other.code
	sent := make(chan error, 1)
	go func() { sent <- sender.Queue("queue://b.example/orders").Send(ctx, "y") }()
	serve(at[1], "b.example", config)
	if err := <-sent; err != nil {
		t.Error(err)
	}
}

// The configuration that docs/configuration.md shows is one.
func TestDocumentedConfiguration(t *testing.T) {
	text, err := os.ReadFile("../../docs/configuration.md")
	check(t, err)
	_, rest, _ := strings.Cut(string(text), "```yaml\n")
	config, _, ok := strings.Cut(rest, "```")
	if !ok {
		t.Fatal("there is none")
	}
	file := tempFile(t, "node.yaml", config)
	if code, out, problems := once("", "address", "--config", file, "jms.queue.orders"); code != 0 || !strings.Contains(out, "queue:///orders\n") || !strings.Contains(out, "declared in the configuration") {
		t.Errorf("%d %s%s", code, out, problems)
	}
}
