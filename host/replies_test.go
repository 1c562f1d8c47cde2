package host_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
)

const oneWay = 50 * time.Millisecond

// distantClient connects a runtime that has talked to the server, and is then oneWay from the node.
func distantClient(t *testing.T, n *bubble.Node, server *host.Runtime) (*host.Runtime, *testbed.Router) {
	client, router := n.ConnectRouted(host.Options{})
	greeter, err := server.Register(fmt.Sprintf("%s/%d", server.URL(), time.Now().UnixNano()), ignore)
	host.Check(t, err)
	host.Check(t, client.Send(t.Context(), greeter.Address(), "hello"))
	time.Sleep(time.Second)
	router.Up.SetShape(testbed.Shape{Delay: oneWay})
	router.Down.SetShape(testbed.Shape{Delay: oneWay})
	return client, router
}

func ignore(*host.Message) {}

func TestAnswerHoldsUpNoOtherMessage(t *testing.T) {
	answers := map[string]func(*host.Runtime, *host.Message){
		"reply": func(_ *host.Runtime, m *host.Message) { m.Reply("answer").Result() },
		"send":  func(r *host.Runtime, m *host.Message) { r.Send(context.Background(), m.From, "answer") },
		"progress": func(_ *host.Runtime, m *host.Message) {
			for _, code := range []uint64{102, 102, 200} {
				m.ReplyCode(code, "part").Result()
			}
		},
	}
	for name, answer := range answers {
		for _, concurrency := range []int{1, 2} {
			t.Run(fmt.Sprint(name, concurrency), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := serveInBubble(t, "")
					server := n.Connect(host.Options{Concurrency: concurrency})
					var clients []*host.Runtime
					for range 8 {
						client, _ := distantClient(t, n, server)
						client.Listen(ignore)
						clients = append(clients, client)
					}
					delays := make(chan time.Duration, 2*len(clients))
					server.Listen(func(m *host.Message) {
						var sent time.Time
						host.Check(t, m.Decode(&sent))
						delays <- time.Since(sent)
						answer(server, m)
					})
					for round := range 2 { // the first one looks up names
						for _, client := range clients {
							client.PostRequest(host.Draft{To: server.Address(), Value: time.Now()})
							time.Sleep(time.Millisecond)
						}
						for range clients {
							if delay := host.Next(t, delays); round == 1 && delay != oneWay {
								t.Errorf("a request reached the listener after %v", delay)
							}
						}
						time.Sleep(time.Second)
					}
				})
			})
		}
	}
}

func TestSlowClientDelaysOnlyItsOwnRequests(t *testing.T) {
	for _, test := range []struct{ requests, parts, size int }{{40, 0, 200_000}, {3, 0, 5 << 20}, {1, 3000, 10}} {
		synctest.Test(t, func(t *testing.T) {
			n := serveInBubble(t, "")
			server, other := n.Connect(host.Options{}), n.Connect(host.Options{})
			slow, router := distantClient(t, n, server)
			var asked sync.WaitGroup
			var want, seen []string
			for i := range test.requests {
				want = append(want, fmt.Sprint(i))
				request := slow.PostRequest(host.Draft{To: server.Address(), Value: i, AnswerWithin: time.Minute})
				asked.Go(func() {
					_, err := request.Response(t.Context())
					host.Check(t, err)
				})
			}
			time.Sleep(time.Second)
			router.Up.Stall(2 * time.Second)
			server.Listen(func(m *host.Message) {
				if m.From != slow.Address() {
					m.Reply("answer").Result()
					return
				}
				seen = append(seen, m.Text())
				for range test.parts {
					m.ReplyCode(102, "part").Result()
				}
				m.Reply(make([]byte, test.size)).Result()
			})
			start := time.Now()
			_, err := other.Request(t.Context(), server.Address(), "question")
			host.Check(t, err)
			host.WantElapsedWithAck(t, start, 0)
			asked.Wait()
			if !slices.Equal(seen, want) {
				t.Errorf("the listener got %v", seen)
			}
		})
	}
}

func TestAwaitedSendsToAReaderThatPausesAreAllDelivered(t *testing.T) {
	for _, test := range []struct{ count, size int }{{200, 100_000}, {3000, 4000}, {8, 2 << 20}} {
		synctest.Test(t, func(t *testing.T) {
			n := serveInBubble(t, "")
			server := n.Connect(host.Options{})
			server.Listen(func(m *host.Message) {
				if err := server.Send(t.Context(), m.From, make([]byte, test.size)); err != nil && t.Context().Err() == nil {
					t.Errorf("%+v: %v", test, err)
				}
			})
			var got atomic.Int64
			client := n.Connect(host.Options{Listener: func(*host.Message) {
				if got.Add(1) == 1 {
					time.Sleep(3 * time.Second)
				}
			}})
			for i := range test.count {
				client.Post(host.Draft{To: server.Address(), Value: i})
			}
			time.Sleep(20 * time.Second)
			if got.Load() != int64(test.count) {
				t.Errorf("%+v: %d answers arrived", test, got.Load())
			}
		})
	}
}

func TestAnswersToASlowMemberHoldUpNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, ctx := serveInBubble(t, ""), t.Context()
		join := func(r *host.Runtime) *host.Room {
			room, err := r.Join(ctx, "answers", host.JoinOptions{DirectLimit: new(16)})
			host.Check(t, err)
			return room
		}
		slowRuntime, router := n.ConnectRouted(host.Options{})
		server, other, slow := join(n.Connect(host.Options{})), join(n.Connect(host.Options{})), join(slowRuntime)
		time.Sleep(time.Second)
		for range 10 {
			host.Check(t, slow.Send(ctx, server.Self().ID, 300_000))
		}
		time.Sleep(time.Second)
		router.Up.Stall(3 * time.Second)
		go func() {
			for e := range server.Events(ctx) {
				if m, ok := e.(*host.RoomMessage); ok {
					var size int
					m.Decode(&size)
					server.Send(ctx, m.Member.ID, make([]byte, size))
				}
			}
		}()
		synctest.Wait()
		start := time.Now()
		host.Check(t, other.Send(ctx, server.Self().ID, 1))
		for e := range other.Events(ctx) {
			if _, ok := e.(*host.RoomMessage); ok {
				break
			}
		}
		host.WantElapsedWithAck(t, start, 0)
	})
}

func TestListenersThatFloodEachOtherBothFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 3000
		n := serveInBubble(t, "")
		ends := []*host.Runtime{n.Connect(host.Options{}), n.Connect(host.Options{})}
		for i, end := range ends {
			for range count {
				end.Post(host.Draft{To: ends[1-i].Address(), Value: 2})
			}
		}
		time.Sleep(time.Second)
		done := make(chan bool, 2*count)
		for _, end := range ends {
			end.Listen(func(m *host.Message) {
				var left int
				host.Check(t, m.Decode(&left))
				if left == 0 {
					done <- true
				} else {
					m.Reply(left - 1).Result()
				}
			})
		}
		for range 2 * count {
			host.Next(t, done)
		}
	})
}

func TestListenerWithABacklogLearnsThatItsReplyIsTooBig(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, "")
		server, client := n.Connect(host.Options{}), n.Connect(host.Options{})
		for range 2 {
			client.PostRequest(host.Draft{To: server.Address(), Value: "question"})
		}
		time.Sleep(time.Second)
		errs := make(chan error, 2)
		server.Listen(func(m *host.Message) {
			_, err := m.Reply(make([]byte, 17<<20)).Result()
			errs <- err
		})
		host.WantError(t, host.Next(t, errs), host.TooBig)
	})
}

type countingConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func TestResponseCarriesTheAcknowledgement(t *testing.T) {
	for name, listener := range map[string]host.Listener{
		"ignored":    func(m *host.Message) { m.Reply("answer") },
		"awaited":    func(m *host.Message) { m.Reply("answer").Result() },
		"after work": func(m *host.Message) { time.Sleep(10 * time.Millisecond); m.Reply("answer") },
		"later":      func(m *host.Message) { time.AfterFunc(10*time.Millisecond, func() { m.Reply("answer") }) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := serveInBubble(t, "")
				var writes atomic.Int64
				dial := func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := n.Network.Dial(ctx, network, address)
					return countingConn{conn, &writes}, err
				}
				server := connect(t, n.URL(), host.Options{Listener: listener, Dial: dial, NoDirect: true})
				host.Check(t, server.Ready(t.Context()))
				client := n.Connect(host.Options{})
				var costs []int64 // the first contact and PINGs cost more, so the cheapest request counts
				for range 10 {
					writes.Store(0)
					_, err := client.Request(t.Context(), server.Address(), "question")
					host.Check(t, err)
					time.Sleep(50 * time.Millisecond)
					costs = append(costs, writes.Load())
				}
				if slices.Min(costs) != 1 {
					t.Errorf("the backend's frames for each request: %v", costs)
				}
			})
		})
	}
}

func TestRequestIsAcknowledgedWhenItsListenerCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := serveInBubble(t, "")
		server, client := n.Connect(host.Options{}), n.Connect(host.Options{})
		endpoint, err := server.Register("once", nil)
		host.Check(t, err)
		host.Check(t, endpoint.Ready(t.Context()))
		endpoint.Listen(func(*host.Message) { endpoint.Close() })
		_, err = client.Request(t.Context(), endpoint.Address(), "question")
		host.WantError(t, err, host.NoAnswer)
	})
}
