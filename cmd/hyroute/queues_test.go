package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// What a program has of a queue outlives its connection: each message is handled once, and its queue for answers stays.
func TestQueueOverABrokenConnection(t *testing.T) {
	url := start(t, "serve", "--no-web", "--listen", "127.0.0.1:0").url(t)
	w := testbed.StartRouter(t, url)
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	me, other := join(ctx, t, w.URL, host.Options{}), join(ctx, t, url, host.Options{})
	got, goOn := make(chan *host.Delivered, 100), make(chan struct{})
	if _, err := me.Queue("orders").Consume(ctx, func(d *host.Delivered) error {
		got <- d
		<-goOn
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	answers, err := me.TemporaryQueue(ctx)
	check(t, err)
	answered := make(chan *host.Delivered, 100)
	if _, err := answers.Consume(ctx, func(d *host.Delivered) error {
		answered <- d
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	send := func(q host.Queue, text string) {
		t.Helper()
		check(t, q.Send(ctx, text))
	}
	for _, text := range []string{"1", "2"} {
		send(other.Queue("orders"), text)
	}
	next(t, got)
	w.Cut()
	for e := range me.Events(ctx) {
		if n, ok := e.(host.NodeChanged); ok && n.Status == "live" && n.Resumed {
			break
		}
	}
	close(goOn)
	send(other.Queue("orders"), "3")
	send(other.Queue(answers.Address()), "answer")
	for _, want := range []string{"2", "3"} {
		if d := next(t, got); d.Text() != want || d.Redelivered {
			t.Errorf("%s (again: %v), and not %s", d.Text(), d.Redelivered, want)
		}
	}
	if d := next(t, answered); d.Text() != "answer" {
		t.Errorf("%s", d.Text())
	}
	// All are settled: the queue is empty.
	for {
		code, out, problems := once("", "queues", "--node", url, "--domain", "localhost", "orders")
		if code != 0 {
			t.Fatalf("%d %s", code, problems)
		}
		if strings.Contains(out, "0         0      1           queue:///orders\n") {
			break
		}
		if ctx.Err() != nil {
			t.Fatal(out)
		}
	}
}

// A handler that hangs, with more behind it than a session takes, holds up neither what its program sends nor what others of its handlers get.
func TestHandlerThatHangs(t *testing.T) {
	url := start(t, "serve", "--no-web", "--listen", "127.0.0.1:0").url(t)
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	me := join(ctx, t, url, host.Options{})
	hangs, got := make(chan struct{}), make(chan *host.Delivered, 1)
	defer close(hangs)
	for name, handler := range map[string]func(*host.Delivered) error{
		"hangs": func(*host.Delivered) error {
			<-hangs
			return nil
		},
		"other": func(d *host.Delivered) error {
			got <- d
			return nil
		},
	} {
		if _, err := me.Queue(name).Consume(ctx, handler); err != nil {
			t.Fatal(err)
		}
	}
	for range 10 {
		check(t, me.Queue("hangs").Send(ctx, make([]byte, 900_000)))
	}
	check(t, me.Queue("other").Send(ctx, "x"))
	next(t, got)
}

// What is read again counts for what is there already: limits of a queue, and rights of who takes from it.
func TestReloadCountsForWhatIsThere(t *testing.T) {
	file := filepath.Join(t.TempDir(), "node.yaml")
	write := func(text string) {
		t.Helper()
		check(t, os.WriteFile(file, []byte(text), 0o600))
	}
	write("")
	node := start(t, "serve", "--no-web", "--listen", "127.0.0.1:0", "--config", file)
	url := node.url(t)
	ctx, cancel := context.WithTimeout(context.Background(), timeouts.Long)
	defer cancel()
	me := join(ctx, t, url, host.Options{})
	check(t, me.Queue("small").Send(ctx, "1"))
	reload := func(text, says string) {
		t.Helper()
		write(text)
		check(t, sendSIGHUP())
		node.awaitLog(ctx, t, says)
	}
	reload("peers: {b.example: {}}", "CONFIG_PEERS_CHANGED")
	reload("addressSettings: [{match: small, maxMessages: 1}]", "was read again")
	if err := me.Queue("small").Send(ctx, "2"); err == nil || !strings.Contains(err.Error(), "full") {
		t.Errorf("%v", err)
	}
	if _, err := me.Queue("mine").Consume(ctx, func(*host.Delivered) error { return nil }); err != nil {
		t.Fatal(err)
	}
	const users = "users: [{name: somebody, keys: [rfvkpp36xteyyalqn6cyrytg2yq5jqmk]}]"
	reload("auth: {anonymous: true}\n"+users, "was read again")
	for e := range me.Events(ctx) {
		if p, ok := e.(host.Problem); ok && strings.Contains(p.Text, "login refused") {
			return
		}
	}
	t.Error("nobody tells the consumer that it gets nothing any more")
}
