package host_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
)

func codeOf(err error) host.Code {
	if e, ok := errors.AsType[*host.Error](err); ok {
		return e.Code
	}
	return ""
}

func TestSendSucceedsWhenTheListenerReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, "")
		alice, bob := n.Connect(host.Options{}), n.Connect(host.Options{})
		bob.Listen(func(*host.Message) { time.Sleep(5 * time.Second) })
		start := time.Now()
		host.Check(t, alice.Send(t.Context(), bob.Address(), "work"))
		if took := time.Since(start); took < 5*time.Second {
			t.Errorf("the send succeeded after %v", took)
		}
	})
}

func TestClosingTellsTheSendersOfRunningListeners(t *testing.T) {
	for name, test := range map[string]struct {
		listener func(*host.Runtime)
		want     host.Code
	}{
		"returns in time":         {func(*host.Runtime) { time.Sleep(500 * time.Millisecond) }, ""},
		"closes itself":           {func(r *host.Runtime) { r.Close() }, ""},
		"waits for its own close": {func(r *host.Runtime) { go r.Close(); <-r.Done() }, host.ListenerFailed},
		"never returns":           {func(r *host.Runtime) { <-r.Done() }, host.ListenerFailed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := serveInBubble(t, "")
				alice, bob := n.Connect(host.Options{}), n.Connect(host.Options{})
				began := make(chan struct{})
				bob.Listen(func(*host.Message) {
					close(began)
					test.listener(bob)
				})
				sent := alice.Post(host.Draft{To: bob.Address(), Value: "work"})
				<-began
				synctest.Wait()
				bob.Close()
				if _, err := sent.Result(); codeOf(err) != test.want {
					t.Errorf("got %v, want %q", err, test.want)
				}
			})
		})
	}
}

func TestSendInAListenerSucceedsOnlyIfItArrives(t *testing.T) {
	readers := map[string]struct {
		read   func(*host.Runtime, host.Listener)
		holdUp time.Duration
	}{
		"listener": {(*host.Runtime).Listen, 0},
		"loop": {func(r *host.Runtime, handle host.Listener) {
			go func() {
				for m := range r.Messages(context.Background()) {
					handle(m)
				}
			}()
		}, 1200 * time.Millisecond},
	}
	for name, reader := range readers {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := serveInBubble(t, "")
				server, other := n.Connect(host.Options{}), n.Connect(host.Options{})
				silent, router := distantClient(t, n, server)
				other.Listen(ignore)
				results := make(chan error, 2)
				reader.read(server, func(m *host.Message) {
					if m.From == silent.Address() {
						router.Down.SetShape(testbed.Shape{Delay: time.Minute})
						results <- server.Send(context.Background(), m.From, "voucher")
					}
				})
				host.Check(t, other.Send(t.Context(), server.Address(), "first"))
				for range 2 {
					silent.Post(host.Draft{To: server.Address(), Value: "ask"})
				}
				time.Sleep(200 * time.Millisecond)
				start := time.Now()
				for range 3 {
					host.Check(t, other.Send(t.Context(), server.Address(), "next"))
				}
				if took := time.Since(start); took > reader.holdUp+100*time.Millisecond {
					t.Errorf("another client waited %v", took)
				}
				if err := <-results; err == nil {
					t.Error("a send that never arrived has succeeded")
				}
				server.Close()
				time.Sleep(2 * time.Minute)
			})
		})
	}
}

func TestListenerCallsTakeTurnsAroundTheirSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, "")
		server := n.Connect(host.Options{})
		var turn sync.Mutex
		work := func(d time.Duration) {
			alone := turn.TryLock()
			if !alone {
				t.Error("two calls execute at once")
				return
			}
			time.Sleep(d)
			turn.Unlock()
		}
		next := map[string]int{}
		server.Listen(func(m *host.Message) {
			work(10 * time.Millisecond)
			host.Check(t, server.Send(context.Background(), m.From, "answer"))
			work(2 * time.Second) // so the last of the waiting calls gets its turn only after 10 s
			var number int
			host.Check(t, m.Decode(&number))
			if number != next[m.From] {
				t.Errorf("message %d ends in place of %d", number, next[m.From])
			}
			next[m.From]++
		})
		var clients []*host.Runtime
		for range 6 {
			client, _ := distantClient(t, n, server)
			client.Listen(ignore)
			clients = append(clients, client)
		}
		var sent []*host.Sent
		for number := range 5 {
			for _, client := range clients {
				sent = append(sent, client.Post(host.Draft{To: server.Address(), Value: number, Deadline: time.Hour}))
			}
		}
		for _, s := range sent {
			_, err := s.Result()
			host.Check(t, err)
		}
	})
}

func TestSendBehindAFullWindowDoesNotSucceed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, "")
		server, client := n.Connect(host.Options{}), n.Connect(host.Options{})
		succeeded := 0
		ended := make(chan struct{})
		server.Listen(func(m *host.Message) {
			for m.Text() == "first" {
				err := server.Send(context.Background(), m.From, make([]byte, 100_000))
				if err != nil {
					close(ended)
					return
				}
				succeeded++
			}
		})
		client.Post(host.Draft{To: server.Address(), Value: "first"})
		client.Post(host.Draft{To: server.Address(), Value: "second"})
		time.Sleep(10 * time.Second)
		server.Close()
		<-ended
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		arrived := 0
		for range client.Messages(ctx) {
			arrived++
		}
		if succeeded == 0 || succeeded > arrived {
			t.Errorf("%d sends have succeeded, and %d have arrived", succeeded, arrived)
		}
	})
}
