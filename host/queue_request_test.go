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
	"github.com/hyroute/hyroute/node/destinations"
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

func TestCallerHearsOfAFinalFailureAtOnce(t *testing.T) {
	tooBig := make([]byte, 17<<20)
	for name, c := range map[string]struct {
		handler      func(*host.Delivered) error
		reason, text string
		runs         int32
	}{
		"permanent": {
			func(*host.Delivered) error { return host.Permanent(errors.New("no such fruit")) },
			"permanent-error", "no such fruit", 1,
		},
		"dead letter": {
			func(*host.Delivered) error { return errors.New("password hunter2 refused") },
			"out-of-attempts", "all its attempts", 10,
		},
		"too big": {func(m *host.Delivered) error { return m.Reply(tooBig) }, "permanent-error", "too-big", 1},
		"too big, and ignored": {
			func(m *host.Delivered) error { _ = m.Reply(tooBig); return nil }, "reply-failed", "too-big", 1,
		},
		"refused by the node": {
			func(m *host.Delivered) error {
				return m.Reply("", host.Properties{Headers: map[string]string{"_AMQ_DUPL_ID": "1"}})
			},
			"reply-failed", "_AMQ_DUPL_ID", 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := serveInBubble(t, "")
				var runs atomic.Int32
				var lastRun atomic.Int64
				serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error {
					runs.Add(1)
					lastRun.Store(time.Now().UnixMilli())
					return c.handler(m)
				})
				err := <-askLater(t.Context(), node.Connect(host.Options{}))
				late := time.Now().UnixMilli() - lastRun.Load()
				host.WantError(t, err, host.ListenerFailed, c.text)
				time.Sleep(time.Minute)
				isReason := errors.Is(err, &host.Error{Code: host.ListenerFailed, Reason: c.reason})
				if !isReason || strings.Contains(err.Error(), "hunter2") || runs.Load() != c.runs || late > 100 {
					t.Errorf("%v, %d ms after the last of %d runs", err, late, runs.Load())
				}
			})
		})
	}
}

func TestHandlerMayReplaceAnAnswerThatCannotBeSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		me := serveInBubble(t, "").Connect(host.Options{})
		serveQuotes(t, me, func(m *host.Delivered) error {
			host.WantError(t, m.Reply(make([]byte, 17<<20)), host.TooBig, "")
			return echoQuote(m)
		})
		wantQuote(t, me, "smaller")
	})
}

func TestJobThatFailsAfterItsReplyIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		me := serveInBubble(t, "").Connect(host.Options{})
		var runs atomic.Int32
		serveQuotes(t, me, func(m *host.Delivered) error {
			host.Check(t, echoQuote(m))
			time.Sleep(time.Second)
			if runs.Add(1) == 1 {
				return errors.New("the work has failed")
			}
			return nil
		})
		began := time.Now()
		wantQuote(t, me, "accepted")
		took := time.Since(began)
		time.Sleep(time.Minute)
		if took >= time.Second || runs.Load() != 2 {
			t.Errorf("the answer took %v, and the job ran %d times", took, runs.Load())
		}
	})
}

func TestFirstRequestTakesOneRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		serveQuotes(t, node.Connect(host.Options{}), echoQuote)
		took := func(call func(*host.Runtime)) time.Duration {
			me, router := node.ConnectRouted(host.Options{})
			router.Up.SetShape(testbed.Shape{Delay: 100 * time.Millisecond})
			began := time.Now()
			call(me)
			return time.Since(began)
		}
		send := took(func(me *host.Runtime) { host.Check(t, me.Queue("other").Send(t.Context(), "")) })
		request := took(func(me *host.Runtime) { wantQuote(t, me, "first") })
		if request > send+50*time.Millisecond {
			t.Errorf("a first request took %v, and a first send %v", request, send)
		}
	})
}

func TestSlowRequestIsNotTakenForLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		me, router := node.ConnectRouted(host.Options{})
		serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error {
			time.Sleep(time.Minute)
			router.Cut()
			time.Sleep(time.Minute)
			return echoQuote(m)
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		host.Check(t, <-askLater(ctx, me))
	})
}

func TestAnswerThatIsOnItsWayOutlastsALongOutage(t *testing.T) {
	for _, size := range []int{10, 100_000} {
		synctest.Test(t, func(t *testing.T) {
			node := serveInBubble(t, "")
			me, router := node.ConnectRouted(host.Options{})
			serveQuotes(t, node.Connect(host.Options{}), func(m *host.Delivered) error {
				router.PointAt("ws://127.0.0.1:1/ws")
				router.Forget()
				time.AfterFunc(2*time.Minute, func() { router.PointAt(node.URL()) })
				return m.Reply(make([]byte, size))
			})
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			host.Check(t, <-askLater(ctx, me))
		})
	}
}

func TestWorkerCannotReadTheAnswersOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		worker := node.Connect(host.Options{})
		serveQuotes(t, worker, func(m *host.Delivered) error {
			_, err := worker.Queue(m.ReplyTo).Consume(t.Context(), echoQuote)
			host.WantError(t, err, host.Refused, "NOT_AUTHORIZED")
			return echoQuote(m)
		})
		wantQuote(t, node.Connect(host.Options{}), "mine")
	})
}

func TestRequestToAPeerNodeIsAnsweredOrFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		start := func(domain, listen, peer, at string) *bubble.Node {
			peers := map[string]destinations.Peer{peer: {URL: "ws://" + at + "/ws"}}
			config := server.Config{Domain: domain, Listen: listen, Settings: &destinations.Config{Peers: peers}}
			return bubble.StartOn(t, network, config)
		}
		near := start("a.localhost", "127.0.0.1:8081", "b.localhost", "127.0.0.1:8082")
		far := start("b.localhost", "127.0.0.1:8082", "a.localhost", "127.0.0.1:8081")
		serveQuotes(t, far.Connect(host.Options{}), func(m *host.Delivered) error {
			if m.Text() == "bad" {
				return host.Permanent(errors.New("no such fruit"))
			}
			return echoQuote(m)
		})
		quotes := near.Connect(host.Options{}).Queue("queue://b.localhost/quotes")
		if answer, err := quotes.Request(t.Context(), "good"); err != nil || answer.Text() != "good" {
			t.Errorf("got %v, %v", answer, err)
		}
		_, err := quotes.Request(t.Context(), "bad")
		host.WantError(t, err, host.ListenerFailed, "no such fruit")
	})
}

func TestReplyIsNotOvertakenByTheNextSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		me := serveInBubble(t, "").Connect(host.Options{})
		serveQuotes(t, me, func(m *host.Delivered) error {
			second := host.Properties{CorrelationID: m.CorrelationID}
			return errors.Join(echoQuote(m), me.Queue(m.ReplyTo).Send(t.Context(), "second", second))
		})
		for range 20 {
			wantQuote(t, me, "first")
		}
	})
}

func TestCancelledRequestsLeaveNothingInTheNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		me := serveInBubble(t, "limits: {memory: 16MiB}").Connect(host.Options{})
		serveQuotes(t, me, func(*host.Delivered) error { return nil })
		for range 40 {
			ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
			var results []<-chan error
			for range 500 {
				results = append(results, askLater(ctx, me))
			}
			time.Sleep(time.Second)
			cancel()
			for _, result := range results {
				host.WantError(t, <-result, host.Cancelled, "")
			}
		}
	})
}

func TestWorkerClosesCleanlyAfterItsNodeHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := serveInBubble(t, "")
		worker := node.Connect(host.Options{})
		serveQuotes(t, worker, echoQuote)
		wantQuote(t, node.Connect(host.Options{}), "last")
		time.Sleep(time.Millisecond)
		node.Close()
		host.Check(t, worker.Close())
	})
}
