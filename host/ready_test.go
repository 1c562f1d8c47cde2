package host

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
)

func TestReadyNamesTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := startMemoryNode(t), testContext(t)
		owner := n.ready(t, Options{Name: "alice"})
		wantError(t, n.connect(t, Options{Name: "alice"}).Ready(ctx), NameTaken, "alice")

		var last *Endpoint
		for i := range 1024 {
			var err error
			last, err = owner.Register(fmt.Sprint("n", i), nil)
			check(t, err)
		}
		wantError(t, last.Ready(ctx), TooMany)
		owner.Close()
		wantError(t, owner.Ready(ctx), Closed)

		for url, cause := range map[string]string{
			newMemoryNode(t, n.network, testDomain).url: "refused",
			strings.Replace(n.url, "ws:", "wss:", 1):    "try ws://",
		} {
			r, err := Connect(ctx, url, onNetwork(n.network, Options{}))
			check(t, err)
			start := time.Now()
			short, cancel := context.WithTimeout(ctx, time.Second)
			wantError(t, r.Ready(short), NoMessageNode, url, cause)
			wantElapsed(t, start, time.Second)
			cancel()
			for _, to := range []string{"hyperty://localhost/x", "hyperty://a.example/x"} {
				_, err = r.Post(Draft{To: to, Deadline: time.Second}).Wait(ctx)
				wantError(t, err, NoMessageNode, url, cause)
			}
			wantElapsed(t, start, 3*time.Second)
			r.Close()
		}
	})
}

func TestStartBeforeTheNode(t *testing.T) {
	for _, test := range []struct{ domain, store string }{{"localhost", ""}, {testDomain, ""}, {testDomain, t.TempDir()}} {
		synctest.Test(t, func(t *testing.T) {
			ctx := testContext(t)
			n := newMemoryNode(t, new(memnet.Network), test.domain)
			got := make(chan string, 8)
			listener := func(m *Message) { got <- m.Text() + " " + m.To }
			early, err := Connect(ctx, n.url, onNetwork(n.network, Options{Name: "early", Store: test.store}))
			check(t, err)
			at := "hyperty://" + test.domain + "/"
			whole, err := early.Register(at+"whole", listener)
			check(t, err)
			sent := []*Sent{
				early.Post(Draft{To: early.Address(), Value: "local"}),
				early.Post(Draft{To: "hyperty://" + early.Domain() + "/late", Value: "guessed"}),
				early.Post(Draft{To: at + "late", Value: "real"}),
			}
			queued(t, early.own, 1)

			n.start()
			late, err := Connect(ctx, n.url, onNetwork(n.network, Options{Name: "late", Listener: listener}))
			check(t, err)
			check(t, early.Ready(ctx))
			check(t, whole.Ready(ctx))
			expect := func(text, name string) {
				t.Helper()
				if line := next(t, got); line != text+" "+at+name {
					t.Errorf("%+v: got %q, want %q at %s", test, line, text, name)
				}
			}
			expect("guessed", "late")
			expect("real", "late")
			early.Listen(listener)
			expect("local", "early")
			for _, name := range []string{"early", "whole"} {
				check(t, late.Send(ctx, at+name, "back"))
				expect("back", name)
			}
			for _, s := range sent {
				_, err := s.Wait(ctx)
				check(t, err)
			}
			early.Close()
			late.Close()
		})
	}
}

func TestStoreOutlivesAWrongGuess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := testContext(t)
		n := newMemoryNode(t, new(memnet.Network), testDomain)
		o := onNetwork(n.network, Options{Name: "early", Store: t.TempDir()})
		r, err := Connect(ctx, n.url, o)
		check(t, err)
		next(t, r.Post(Draft{To: "hyperty://" + r.Domain() + "/late", Value: "stored"}).Stored())
		r.Close()
		n.start()
		late, err := Connect(ctx, n.url, onNetwork(n.network, Options{Name: "late"}))
		check(t, err)
		defer late.Close()
		for run := range 2 {
			r, err = Connect(ctx, n.url, o)
			check(t, err)
			check(t, r.Ready(ctx))
			if r.Address() != "hyperty://a.example/early" || storeHasGuess(o.Store) {
				t.Errorf("run %d is at %s", run, r.Address())
			}
			if run == 0 {
				if m, err := late.Receive(ctx); err != nil || m.Text() != "stored" {
					t.Errorf("%v, %v", m, err)
				}
			}
			r.Close()
		}
	})
}

func TestURLSpellings(t *testing.T) {
	for text, want := range map[string]string{
		" HTTP://a.example:81/ ": "ws://a.example:81/ws", "a.example:81/ws/": "wss://a.example:81/ws",
		":8080": "ws://localhost:8080/ws", "[::1]:8080": "ws://[::1]:8080/ws", "a.example:443": "wss://a.example:443/ws",
		"wss://a.example/x/ws//?k=v#f": "wss://a.example/x/ws?k=v", "ws://a.example/x/": "ws://a.example/x/",
		"//a.example/ws": "wss://a.example/ws", "a.example": "wss://a.example/ws", "node": "ws://node/ws",
		"10.0.0.1": "ws://10.0.0.1/ws", "a.localhost": "ws://a.localhost/ws", "node:81": "ws://node:81/ws",
	} {
		if u, _, err := readURLs(text); err != nil || u.String() != want {
			t.Errorf("%q: %v, %v", text, u, err)
		}
	}
	for _, text := range []string{"", "/ws", "./ws"} {
		_, _, err := readURLs(text)
		wantError(t, err, BadOption, "has no host")
	}
}
