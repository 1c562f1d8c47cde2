package host_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

// delayed returns a router with this delay in each direction.
func delayed(n *bubble.Node, delay time.Duration) *testbed.Router {
	router := n.StartRouter()
	router.Up.SetShape(testbed.Shape{Delay: delay})
	router.Down.SetShape(testbed.Shape{Delay: delay})
	return router
}

// Each client makes one request, at its own moment of the deploy. So some requests are running, some wait for the
// listener, and some come from clients that no refusal has told of the move.
func TestDrainLeavesEachRequestToExactlyOneRun(t *testing.T) {
	t.Run("near clients", func(t *testing.T) { drainAmidRequests(t, 50*time.Millisecond, 4*time.Second) })
	// These learn of the move only after the old run could have closed.
	t.Run("distant clients", func(t *testing.T) { drainAmidRequests(t, 400*time.Millisecond, 9*time.Second) })
}

func drainAmidRequests(t *testing.T, clientDelay, limit time.Duration) {
	const clients, interval = 200, 25 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		n := bubble.Start(t, server.Config{})
		var handled [2]atomic.Int64
		listener := func(run int) host.Listener {
			return func(m *host.Message) {
				if m.Text() != "first contact" {
					handled[run].Add(1)
					time.Sleep(interval + 5*time.Millisecond)
				}
				m.Reply(m.Text())
			}
		}
		old := n.ConnectThrough(delayed(n, 2*interval), host.Options{Name: "backend", Listener: listener(0)})
		backend := old.Address()
		var askers []*host.Runtime
		for range clients {
			me := n.ConnectThrough(delayed(n, clientDelay), host.Options{})
			_, err := me.Request(t.Context(), backend, "first contact")
			testbed.Check(t, err)
			askers = append(askers, me)
		}
		options := host.Options{Name: "backend", Listener: listener(1), NoDirect: true, Dial: n.Network.Dial}
		next, err := host.Connect(context.Background(), n.StartRouter().URL, options)
		testbed.Check(t, err)
		defer next.Close()
		time.Sleep(time.Minute) // the new run must not slow its attempts down meanwhile

		var requests sync.WaitGroup
		for i, me := range askers {
			requests.Go(func() {
				time.Sleep(time.Duration(i) * interval)
				began := time.Now()
				answer, err := me.Request(t.Context(), backend, fmt.Sprint(i))
				if took := time.Since(began); err != nil || answer.Text() != fmt.Sprint(i) || took > limit {
					t.Errorf("request %d: %v after %v", i, err, took)
				}
			})
		}
		time.Sleep(max(time.Second, 7*clientDelay))
		testbed.Check(t, old.Drain())
		requests.Wait()
		if before, after := handled[0].Load(), handled[1].Load(); before == 0 || after == 0 || before+after != clients {
			t.Errorf("the runs handled %d and %d requests, want %d between them", before, after, clients)
		}
	})
}

// Requests never cease, and each one needs the next backend. So whatever a drain lets in stalls again.
func TestBackendsThatAskEachOtherDrainTogetherUnderLoad(t *testing.T) {
	for _, size := range []int{2, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := bubble.Start(t, server.Config{})
				address := func(i int) string { return fmt.Sprint("hyperty://localhost/backend", i%size) }
				var handled sync.Map
				start := func(i int) *host.Runtime {
					options := host.Options{Name: fmt.Sprint("backend", i), Concurrency: 64, NoDirect: true, Dial: n.Network.Dial}
					me, err := host.Connect(context.Background(), delayed(n, 5*time.Millisecond).URL, options)
					testbed.Check(t, err)
					t.Cleanup(func() { me.Close() })
					_, err = me.Register(address(i)+"/lookup", func(m *host.Message) { m.Reply("found") })
					testbed.Check(t, err)
					me.Listen(func(m *host.Message) {
						if _, again := handled.LoadOrStore(m.Text(), true); again {
							t.Errorf("request %s ran twice", m.Text())
						}
						time.Sleep(300 * time.Millisecond)
						if _, err := me.Request(t.Context(), address(i+1)+"/lookup", ""); err != nil {
							t.Errorf("lookup for %s: %v", m.Text(), err)
						}
						m.Reply("done")
					})
					return me
				}
				var all sync.WaitGroup
				for i := range size {
					old := start(i)
					testbed.Check(t, old.Ready(t.Context()))
					start(i)
					all.Go(func() {
						time.Sleep(2 * time.Second)
						if err := old.Drain(); err != nil {
							t.Error(err)
						}
					})
				}
				for i := range 150 {
					client := n.Connect(host.Options{})
					all.Go(func() {
						time.Sleep(time.Duration(i) * 100 * time.Millisecond)
						if _, err := client.Request(t.Context(), address(i), fmt.Sprint(i)); err != nil {
							t.Errorf("request %d: %v", i, err)
						}
					})
				}
				all.Wait()
			})
		})
	}
}

func TestDrainFinishesTheWorkThatHasBegun(t *testing.T) {
	for name, listener := range map[string]func(me *host.Runtime, m *host.Message){
		"in another goroutine": func(_ *host.Runtime, m *host.Message) {
			time.AfterFunc(7*time.Second, func() { m.Reply("answer") })
		},
		"with a local request": func(me *host.Runtime, m *host.Message) {
			time.Sleep(time.Second)
			me.Request(context.Background(), "hyperty://"+me.Domain()+"/helper", "help")
			m.Reply("answer")
		},
		"with a reply on a stalled link": func(_ *host.Runtime, m *host.Message) { m.Reply(make([]byte, 900_000)) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := bubble.Start(t, server.Config{})
				old := n.Connect(host.Options{Name: "backend"})
				old.Listen(func(m *host.Message) { listener(old, m) })
				_, err := old.Register("helper", func(m *host.Message) { m.Reply("help") })
				testbed.Check(t, err)
				client, router := n.ConnectRouted(host.Options{})
				router.Down.SetShape(testbed.Shape{Delay: 50 * time.Millisecond})
				request := client.PostRequest(host.Draft{To: old.Address(), Value: "question", AnswerWithin: 9 * time.Second})
				time.Sleep(80 * time.Millisecond)
				router.Down.Stall(4 * time.Second)
				time.Sleep(100 * time.Millisecond)
				testbed.Check(t, old.Drain())
				_, err = request.Response(t.Context())
				testbed.Check(t, err)
			})
		})
	}
}

// The crashed run cannot have seen these requests, so none may fail as if it had.
func TestRequestsAfterACrashReachTheNextRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := bubble.Start(t, server.Config{})
		options := host.Options{Name: "backend", Listener: func(m *host.Message) { m.Reply("answer") }}
		old, router := n.ConnectRouted(options)
		var clients []*host.Runtime
		for i := range 120 {
			me := n.ConnectThrough(delayed(n, 400*time.Millisecond), host.Options{})
			clients = append(clients, me)
			switch i % 3 {
			case 0:
				_, err := me.Request(t.Context(), old.Address(), "earlier")
				testbed.Check(t, err)
			case 1:
				_, err := me.Explain(t.Context(), old.Address()) // it knows the owner, but has no session
				testbed.Check(t, err)
			}
		}
		time.Sleep(time.Second)
		router.PointAt("ws://127.0.0.1:1/ws")
		router.Cut()
		options.NoDirect = true
		options.Dial = n.Network.Dial
		next, err := host.Connect(context.Background(), n.StartRouter().URL, options)
		testbed.Check(t, err)
		defer next.Close()
		var requests sync.WaitGroup
		for i, me := range clients {
			requests.Go(func() {
				time.Sleep(time.Duration(1+i) * 100 * time.Millisecond)
				if _, err := me.Request(t.Context(), old.Address(), "question"); err != nil {
					t.Errorf("client %d of kind %d: %v", i, i%3, err)
				}
			})
		}
		requests.Wait()
	})
}

func TestDrainDoesNotWaitForAnAbsentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := bubble.Start(t, server.Config{})
		me := n.Connect(host.Options{Name: "backend"})
		n.Close()
		time.Sleep(time.Second)
		began := time.Now()
		testbed.Check(t, me.Drain())
		if took := time.Since(began); took > time.Second {
			t.Errorf("Drain took %v", took)
		}
	})
}
