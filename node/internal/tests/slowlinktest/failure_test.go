package slowlinktest

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

// The tests in this file check what the timers are for: patience with slow links must not hide a failure.

var fastLink = testbed.Shape{Rate: 12_500_000, Delay: 10 * time.Millisecond, Buffer: 4_000_000}

// idleSocketLimit is what the heartbeat needs to find a dead socket. A member of a silent room sends nothing else.
const idleSocketLimit = 20 * time.Second

// A pair is two members of a room. Bob has a link that can fail.
type pair struct {
	t          *testing.T
	node       *bubble.Node
	alice, bob *host.Runtime
	room       *host.Room // alice's membership
	router     *testbed.Router
	killed     atomic.Bool // bob cannot connect again
}

func startPair(t *testing.T, policy string) *pair {
	p := &pair{t: t, node: bubble.Start(t, server.Config{})}
	p.router = p.node.StartRouter()
	p.router.Up.SetShape(fastLink)
	p.router.Down.SetShape(fastLink)
	ignore := func(*host.Message) {}
	p.alice = p.node.Connect(host.Options{Name: "alice", Listener: ignore})
	p.bob = p.node.ConnectThrough(p.router, host.Options{Name: "bob", Listener: ignore, Dial: p.dial, Policy: policy})
	p.room = p.join(p.alice)
	go drain(t.Context(), p.join(p.bob))
	testbed.Check(t, p.bob.Send(t.Context(), p.alice.Address(), "hello"))
	return p
}

func (p *pair) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if p.killed.Load() {
		return nil, syscall.ENETUNREACH
	}
	return p.node.Network.Dial(ctx, network, address)
}

func (p *pair) join(r *host.Runtime) *host.Room {
	room, err := r.Join(p.t.Context(), "room", host.JoinOptions{})
	testbed.Check(p.t, err)
	return room
}

func drain(ctx context.Context, room *host.Room) {
	for range room.Events(ctx) {
	}
}

// awaitRemoval waits until alice sees bob leave.
func (p *pair) awaitRemoval(ctx context.Context) {
	for event := range p.room.Events(ctx) {
		if _, ok := event.(*host.MemberLeft); ok {
			return
		}
	}
}

// awaitNewSocket waits until bob has replaced his socket.
func (p *pair) awaitNewSocket(ctx context.Context) {
	for event := range p.bob.Events(ctx) {
		if e, ok := event.(host.NodeChanged); ok && e.Resumed {
			return
		}
	}
}

// chat makes alice broadcast ten small messages a second.
func (p *pair) chat() {
	for {
		select {
		case <-time.After(100 * time.Millisecond):
			p.room.Broadcast(p.t.Context(), "hello")
		case <-p.t.Context().Done():
			return
		}
	}
}

func TestFailureOnAFastLinkIsNoticedQuickly(t *testing.T) {
	tier.Integration(t)
	failures := []struct {
		name   string
		strike func(*pair)
		await  func(*pair, context.Context)
		limit  time.Duration // what release 0.5.0 needs after the worst history, rounded up
	}{
		{"killed member", func(p *pair) {
			p.killed.Store(true)
			p.router.Cut()
		}, (*pair).awaitRemoval, 4100 * time.Millisecond},
		{"vanished member", func(p *pair) {
			p.killed.Store(true)
			p.router.Forget()
		}, (*pair).awaitRemoval, 34 * time.Second},
		{"dead socket", func(p *pair) {
			p.router.Forget()
		}, (*pair).awaitNewSocket, 5 * time.Second},
		{"dead socket of a sender", func(p *pair) {
			p.router.Forget()
			p.bob.Post(host.Draft{To: p.alice.Address(), Value: "hello"})
		}, (*pair).awaitNewSocket, 2250 * time.Millisecond},
		{"change of network", func(p *pair) {
			p.router.Forget()
			p.bob.NetworkChanged()
		}, (*pair).awaitNewSocket, 2250 * time.Millisecond},
	}
	// What the link did before the failure must not make the timers slower.
	histories := map[string]func(*pair){
		"idle": func(*pair) { time.Sleep(10 * time.Second) },
		"chatting": func(p *pair) {
			go p.chat()
			time.Sleep(10 * time.Second)
		},
		"after a download": func(p *pair) {
			testbed.Check(p.t, p.alice.Send(p.t.Context(), p.bob.Address(), filler))
		},
		"after an upload": func(p *pair) {
			testbed.Check(p.t, p.bob.Send(p.t.Context(), p.alice.Address(), filler))
		},
	}
	for _, failure := range failures {
		for name, history := range histories {
			t.Run(fmt.Sprint(failure.name, ", ", name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := startPair(t, "")
					history(p)
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
					defer cancel()
					start := time.Now()
					failure.strike(p)
					failure.await(p, ctx)
					limit := failure.limit
					if failure.name == "dead socket" && name != "chatting" {
						limit = idleSocketLimit
					}
					if took := time.Since(start); took > limit {
						t.Errorf("noticed after %v, want at most %v", took, limit)
					}
				})
			})
		}
	}
}

func TestTricklingMemberIsRemoved(t *testing.T) {
	tier.Integration(t)
	const (
		documentedBacklog = 32 << 20
		messageSize       = 500_000
		inFlight          = 8 * messageSize // a feed's packets in flight, and those that the sender has not yet handed over
	)
	for name, policy := range map[string]string{"feed on the socket": "", "feed in the session": allowAll} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := startPair(t, policy)
				// A sender waits for the fastest member, so the room needs one that keeps up.
				go drain(t.Context(), p.join(p.node.Connect(host.Options{})))
				p.router.Down.SetShape(testbed.Shape{Rate: 500, Buffer: 64_000})
				var removed atomic.Bool
				go func() {
					p.awaitRemoval(t.Context())
					removed.Store(true)
				}()
				sent := 0
				for !removed.Load() {
					if sent > documentedBacklog+inFlight {
						t.Fatalf("the member is %d bytes behind, and still in the room", sent)
					}
					testbed.Check(t, p.room.Broadcast(t.Context(), filler[:messageSize]))
					sent += messageSize
					time.Sleep(time.Second)
				}
				t.Logf("removed when %d bytes behind", sent)
				p.router.Down.SetShape(testbed.Shape{})
			})
		})
	}
}
