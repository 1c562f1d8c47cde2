package p2p

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/logging"
	"github.com/pion/transport/v5/vnet"
	"github.com/pion/webrtc/v4"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/stubs"
)

// transfer is two endpoints with a round trip of 60 ms and a loss of 1%, and a stream of large frames from a to b.
type transfer struct {
	a, b     *side
	stub     *Stub
	receiver *Stub
	blocked  atomic.Bool
	parallel atomic.Bool
	cut      atomic.Bool // the network drops all packets

	mu      sync.Mutex
	sent    uint32
	missing map[uint32]bool
}

func payloadOf(number uint32) []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint32(nil, number), 5000)
}

func newRouter(t *testing.T) *vnet.Router {
	t.Helper()
	router, err := vnet.NewRouter(&vnet.RouterConfig{
		CIDR: "10.0.0.0/24", LoggerFactory: logging.NewDefaultLoggerFactory(), MinDelay: 30 * time.Millisecond,
	})
	testbed.Check(t, err)
	return router
}

func addHost(t *testing.T, router *vnet.Router, ip string) *vnet.Net {
	t.Helper()
	host, err := vnet.NewNet(&vnet.NetConfig{StaticIPs: []string{ip}})
	testbed.Check(t, err)
	testbed.Check(t, router.AddNet(host))
	return host
}

// newSideOn returns a side whose only network is the router's.
func newSideOn(t *testing.T, router *vnet.Router, ip string, change func(*Options)) *side {
	t.Helper()
	return newSide(t, func(o *Options) {
		o.Net = addHost(t, router, ip)
		o.Loopback = false
		change(o)
	})
}

func newTransfer(t *testing.T, changeA, changeB func(*Options)) *transfer {
	t.Helper()
	return newTransferOn(t, newRouter(t), nil, changeA, changeB)
}

// newTransferOn starts the router, and gives the ICE servers to a.
func newTransferOn(
	t *testing.T, router *vnet.Router, servers []stubs.ICEServer, changeA, changeB func(*Options),
) *transfer {
	t.Helper()
	var packets atomic.Int64
	x := &transfer{missing: map[uint32]bool{}}
	router.AddChunkFilter(func(c vnet.Chunk) bool {
		return !x.cut.Load() && (len(c.UserData()) < 1000 || packets.Add(1)%100 != 0)
	})
	x.a = newSideOn(t, router, "10.0.0.1", changeA)
	x.b = newSideOn(t, router, "10.0.0.2", changeB)
	x.a.endpoint.SetICEServers(servers)
	x.a.other = x.b
	x.b.other = x.a
	testbed.Check(t, router.Start())
	t.Cleanup(func() {
		x.cut.Store(true) // as in outageOf
		x.a.endpoint.Close()
		x.b.endpoint.Close()
		testbed.Check(t, router.Stop())
	})
	x.stub, x.receiver = join(t, x.a, x.b, x.senderEvent, func(event stubs.Event) {
		switch e := event.(type) {
		case stubs.Complained:
			t.Error(e.Text)
		case stubs.Frame:
			number := binary.BigEndian.Uint32(e.Payload)
			if !bytes.Equal(e.Payload, payloadOf(number)) {
				t.Errorf("frame %d arrived changed", number)
			}
			x.mu.Lock()
			delete(x.missing, number)
			x.mu.Unlock()
		}
	})
	return x
}

func (x *transfer) senderEvent(event stubs.Event) {
	switch e := event.(type) {
	case stubs.Blocked:
		x.blocked.Store(true)
	case stubs.Writable:
		x.blocked.Store(false)
	case stubs.Parallel:
		x.parallel.Store(e.Active)
	}
}

// until waits for a condition. With send, it keeps the path busy meanwhile.
func (x *transfer) until(t *testing.T, what string, send bool, done func() bool) {
	t.Helper()
	head, err := (&frame.Header{Tag: 1}).Append(nil)
	testbed.Check(t, err)
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for " + what)
		}
		if !send || x.blocked.Load() {
			continue
		}
		x.mu.Lock()
		number := x.sent
		x.sent++
		x.missing[number] = true
		x.mu.Unlock()
		testbed.Check(t, x.stub.Transmit(0, head, payloadOf(number)))
	}
}

func (x *transfer) allArrived() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.missing) == 0
}

func extrasOf(s *side) []*Stub {
	s.endpoint.mu.Lock()
	defer s.endpoint.mu.Unlock()
	return slices.Clone(s.endpoint.extras)
}

func liveExtras(s *side) []*Stub {
	return slices.DeleteFunc(extrasOf(s), func(extra *Stub) bool { return !extra.live() })
}

func defaults(*Options) {}

func TestBulkOpensConnectionsAndLosesNothingWithThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransfer(t, defaults, defaults)
		for _, s := range []*side{x.a, x.b} {
			var victims []*Stub
			x.until(t, "extra connections", true, func() bool {
				victims = liveExtras(s)
				return x.parallel.Load() && len(victims) > 1
			})
			victims[0].Break()
			x.until(t, "the end of a connection", true, victims[0].isDone)
		}
		x.until(t, "all frames", false, x.allArrived)
		x.until(t, "the end of the extra connections", false, func() bool {
			return len(extrasOf(x.a))+len(extrasOf(x.b)) == 0 && !x.parallel.Load()
		})
		if !x.stub.live() || x.a.endpoint.Failure(x.b.runtime) != nil {
			t.Error("the end of the extra connections affected the first")
		}
	})
}

func TestCloseDeliversThePiecesOfExtraConnections(t *testing.T) {
	for name, fault := range map[string]func(*transfer){
		"while they work": func(*transfer) {},
		"after they broke": func(x *transfer) {
			for _, extra := range extrasOf(x.a) {
				extra.Break()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newTransfer(t, defaults, defaults)
				x.until(t, "extra connections", true, x.parallel.Load)
				x.until(t, "all frames so far", false, x.allArrived)
				x.until(t, "a full queue of pieces", true, x.blocked.Load)
				if !x.parallel.Load() {
					t.Fatal("the extra connections ended before Close")
				}
				x.stub.Close()
				fault(x)
				x.until(t, "the end of the connection", false, x.stub.isDone)
				if !x.allArrived() {
					t.Errorf("%d frames that were sent before Close never arrived", len(x.missing))
				}
			})
		})
	}
}

// The rest of a frame comes on the first connection when the last extra one has ended.
func TestAnIncompleteFrameOutlastsTheExtraConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransfer(t, defaults, defaults)
		piece := func(number, index byte) []byte {
			return append([]byte{0, 0, 0, 0, number, index, 2}, make([]byte, 2000)...)
		}
		for number, pause := range []time.Duration{time.Second, 2 * unusedAfter} {
			x.receiver.bulk.received(x.receiver, piece(byte(number), 0))
			x.receiver.bulk.scheduleTick(true) // as for the last extra connection
			time.Sleep(pause)
			whole, _ := x.receiver.bulk.received(x.receiver, piece(byte(number), 1))
			if kept := whole != nil; kept != (pause < unusedAfter) {
				t.Errorf("the first piece was kept for %v: %v", pause, kept)
			}
		}
	})
}

func TestExtraConnectionsStayWithinThePeersLimits(t *testing.T) {
	for name, limit := range map[string]func(*Options){
		"for one peer": func(o *Options) { o.ConnectionsPerPeer = 3 },
		"in all":       func(o *Options) { o.MaxConnections = 3 },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				x := newTransfer(t, defaults, limit)
				x.until(t, "two extra connections", true, func() bool {
					if count := len(extrasOf(x.b)); count > 2 {
						t.Fatalf("the receiver has %d extra connections", count)
					}
					return len(liveExtras(x.b)) == 2 && len(extrasOf(x.a)) == 2
				})
			})
		})
	}
}

// offer makes the receiver handle offers of extra connections, and returns how many it accepted. With withdraw, a bye
// follows each, so that only the rate limit applies.
func (x *transfer) offer(count int, withdraw bool) int {
	result := make(chan int)
	x.receiver.do(func() error {
		extras := &x.receiver.extras
		accepted := 0
		for number := range count {
			before := len(extras.all)
			extras.signalled(fmt.Sprintf("1 %d offer\n", 1000+number))
			accepted += len(extras.all) - before
			if withdraw {
				extras.signalled(fmt.Sprintf("1 %d bye\n", 1000+number))
			}
		}
		result <- accepted
		return nil
	})
	return <-result
}

func TestOffersOfExtraConnectionsAreRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransfer(t, defaults, defaults)
		for _, step := range []struct {
			pause time.Duration
			want  int
		}{{0, 32}, {time.Millisecond, 0}, {3 * time.Second, 3}, {time.Minute, 32}} {
			time.Sleep(step.pause)
			if got := x.offer(40, true); got != step.want {
				t.Errorf("after %v, %d offers were accepted, want %d", step.pause, got, step.want)
			}
		}
	})
}

func TestAnExtraConnectionMakesRoomForAnotherPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransfer(t, func(o *Options) { o.MaxConnections = 2 }, defaults)
		var extras []*Stub
		x.until(t, "an extra connection", true, func() bool {
			extras = liveExtras(x.a)
			return len(extras) == 1
		})
		states := make(chan stubs.Status, 8)
		x.a.endpoint.Dial(x.b.runtime, 1, func(event stubs.Event) {
			if c, ok := event.(stubs.Changed); ok {
				states <- c.Status
			}
		})
		if <-states != stubs.Created || <-states != stubs.InProgress {
			t.Fatal("the new attempt was refused")
		}
		x.until(t, "the end of the extra connection", false, extras[0].isDone)
	})
}

func TestRevokeEndsTheExtraConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := newTransfer(t, defaults, defaults)
		x.until(t, "extra connections", true, x.parallel.Load)
		extras := extrasOf(x.b)
		x.b.endpoint.Revoke(x.a.runtime)
		for _, extra := range extras {
			x.until(t, "the end of an extra connection", false, extra.isDone)
		}
	})
}

func TestAPeerThatAnnouncesNothingHasOneConnection(t *testing.T) {
	for sdp, want := range map[string]int{
		"v=0\r\n": 1, announce("v=0\r\n", 4): 4, "a=hyroute-connections:0\r\n": 1, "a=hyroute-connections:x\r\n": 1,
	} {
		if got := limitOf(sdp); got != want {
			t.Errorf("%q allows %d connections, want %d", sdp, got, want)
		}
	}
}

func TestExtraConnectionsOfADirectPathTakeNoTURNAllocation(t *testing.T) {
	got := withoutTURN([]webrtc.ICEServer{{URLs: []string{"turn:a:1", "stun:a:1"}, Username: "u"}, {URLs: []string{"turns:b"}}})
	if len(got) != 1 || !slices.Equal(got[0].URLs, []string{"stun:a:1"}) {
		t.Errorf("got the servers %v", got)
	}
}
