package host_test

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

func serveQuotes(t *testing.T, r *host.Runtime, handler func(*host.Delivered) error) {
	t.Helper()
	_, err := r.Queue("quotes").Consume(t.Context(), handler)
	host.Check(t, err)
}

func echoQuote(m *host.Delivered) error { return m.Reply(m.Text()) }

func wantQuote(t *testing.T, r *host.Runtime, text string) {
	t.Helper()
	answer, err := r.Queue("quotes").Request(t.Context(), text)
	if err != nil || answer.Text() != text {
		t.Errorf("asked %.20q, and got %v, %v", text, answer, err)
	}
}

func askLater(ctx context.Context, r *host.Runtime) <-chan error {
	result := make(chan error, 1)
	go func() {
		_, err := r.Queue("quotes").Request(ctx, "later")
		result <- err
	}()
	return result
}

func TestReplicasAnswerRequestsThroughOneQueueForAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		me := node.Connect(host.Options{})
		var replyTo sync.Map
		var handled [2]atomic.Int32
		for i := range handled {
			serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error {
				handled[i].Add(1)
				if first, _ := replyTo.LoadOrStore("", m.ReplyTo); first != m.ReplyTo {
					t.Errorf("a second queue for answers: %s", m.ReplyTo)
				}
				return errors.Join(echoQuote(m), m.Reply("a duplicate"))
			})
		}
		var callers sync.WaitGroup
		for i := range 20 {
			callers.Go(func() { wantQuote(t, me, strings.Repeat(strconv.Itoa(i), 1+100*i)) })
		}
		callers.Wait()
		if a, b := handled[0].Load(), handled[1].Load(); a == 0 || b == 0 || a+b != 20 {
			t.Errorf("the replicas handled %d and %d", a, b)
		}
	})
}

func TestAWorkerCannotTellTheCorrelationIDOfAnotherRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error { return m.Reply(m.CorrelationID) })
		seen := map[string]bool{}
		for range 2 {
			me := node.Connect(host.Options{})
			for range 3 {
				answer, err := me.Queue("quotes").Request(t.Context(), "")
				host.Check(t, err)
				// A counter leaves one end of the ID the same, also with a random prefix or suffix.
				id := answer.Text()
				if len(id) < 16 || seen[id[:8]] || seen[id[len(id)-8:]] {
					t.Fatalf("%q can be guessed", id)
				}
				seen[id[:8]], seen[id[len(id)-8:]] = true, true
			}
		}
	})
}

func TestExpiredRequestIsNotHandledLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		me := node.Connect(host.Options{})
		host.WantError(t, <-askLater(t.Context(), me), host.NoAnswer, "")
		time.Sleep(time.Second)
		serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error {
			if m.Text() != "fresh" {
				t.Error("the expired request was handled")
			}
			return echoQuote(m)
		})
		wantQuote(t, me, "fresh")
	})
}

func TestWaitingRequestEndsWithItsContextOrItsRuntime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		me := node.Connect(host.Options{})
		ctx, cancel := context.WithCancel(t.Context())
		cancelled, closed := askLater(ctx, me), askLater(t.Context(), me)
		time.Sleep(time.Second)
		cancel()
		host.WantError(t, <-cancelled, host.Cancelled, "")
		host.Check(t, me.Close())
		host.WantError(t, <-closed, host.Closed, "")
		host.WantError(t, <-askLater(t.Context(), me), host.Closed, "")

		var handled atomic.Int32
		worker := node.Connect(host.Options{})
		serveQuotes(t, worker, func(m *host.Delivered) error {
			size := 100_000 * (handled.Add(1) - 1) // a small answer, and then a large one
			host.Check(t, m.Reply(strings.Repeat("x", int(size))))
			return nil
		})
		time.Sleep(time.Minute)
		if handled.Load() != 2 {
			t.Errorf("the requests of a caller that has gone ran %d times, want 2", handled.Load())
		}
	})
}

func TestSmallReplyCostsNoRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		worker, router := node.ConnectRouted(host.Options{})
		router.Up.SetShape(testbed.Shape{Delay: 50 * time.Millisecond})
		serveQuotes(t, worker, func(m *host.Delivered) error {
			began := time.Now()
			err := echoQuote(m)
			if waited, large := time.Since(began) > 0, len(m.Body) > 1024; waited != large {
				t.Errorf("a reply of %d bytes took %v", len(m.Body), time.Since(began))
			}
			return err
		})
		me := node.Connect(host.Options{})
		wantQuote(t, me, "small")
		wantQuote(t, me, strings.Repeat("x", 5000))
		time.Sleep(time.Second)
	})
}

func TestRequestOutlastsAnOutageOfItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		me, router := node.ConnectRouted(host.Options{})
		serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error {
			router.PointAt("ws://127.0.0.1:1/ws")
			router.Cut()
			time.Sleep(15 * time.Second)
			defer router.PointAt(node.URL())
			return echoQuote(m)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		host.Check(t, <-askLater(ctx, me))
	})
}

func TestRestartFailsWaitingRequestsAndNoLaterOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, config := new(memnet.Network), server.Config{Listen: "127.0.0.1:8080"}
		node := bubble.StartOn(t, network, config)
		me := node.Connect(host.Options{})
		lost := askLater(t.Context(), me)
		time.Sleep(time.Second)
		node.Close()
		time.Sleep(time.Second)
		madeMeanwhile := askLater(t.Context(), me)
		time.Sleep(time.Second)
		node = bubble.StartOn(t, network, config)
		serveQuotes(t, node.Connect(host.Options{}), echoQuote)
		host.WantError(t, <-lost, host.SessionReset, "")
		host.Check(t, <-madeMeanwhile)
		wantQuote(t, me, "afterwards")
	})
}

func TestRequestAndReplyRefuseBadInput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		me := serveInBubble(t, "").Connect(host.Options{})
		_, err := me.Queue("quotes").Request(t.Context(), "", host.Properties{ReplyTo: "mine"})
		host.WantError(t, err, host.BadOption, "ReplyTo")
		replied := make(chan error, 1)
		serveQuotes(t, me, func(m *host.Delivered) error {
			replied <- echoQuote(m)
			return nil
		})
		host.Check(t, me.Queue("quotes").Send(t.Context(), "no request"))
		host.WantError(t, <-replied, host.BadAddress, "no ReplyTo")
	})
}
