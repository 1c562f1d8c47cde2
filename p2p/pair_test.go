package p2p

import (
	"sync"
	"testing"
	"time"

	"github.com/pion/transport/v5"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// realCloseTimeout replaces the timeouts of Close in the tests on real sockets.
var realCloseTimeout = timeouts.Scale(defaultCloseTimeouts.total)

// side is one endpoint, whose signals go to another one as a Message Node would pass them on.
type side struct {
	t        *testing.T
	endpoint *Endpoint
	runtime  address.Address
	mu       sync.Mutex
	other    *side
	incoming func(Incoming)               // what verified
	filter   func(*message.Envelope) bool // false: the signal is lost
	through  func(*message.Envelope)      // the signal is lost, or the other endpoint has it
}

func newSide(t *testing.T, change func(*Options)) *side {
	t.Helper()
	key, err := identity.New()
	if err != nil {
		t.Fatal(err)
	}
	s := &side{t: t}
	if s.runtime, err = key.RuntimeURL("a.example"); err != nil {
		t.Fatal(err)
	}
	o := Options{Runtime: s.runtime, Key: key, Loopback: true, Send: s.send}
	if change != nil {
		change(&o)
	}
	if s.endpoint, err = New(o); err != nil {
		t.Fatal(err)
	}
	if o.Net == nil { // in real time, a busy machine must not make Close give up
		s.endpoint.closeTimeouts = closeTimeouts{stall: realCloseTimeout, total: realCloseTimeout}
	} else {
		prepareForVirtualTime(s.endpoint)
	}
	return s
}

// prepareForVirtualTime avoids a deadlock of the virtual clock. Closing a connection whose SCTP association has just
// ended, pion waits 200 ms with a mutex held. If one of its goroutines still needs that mutex, the clock never advances.
// So only the stub closes a connection, and only after all other goroutines have come to rest.
func prepareForVirtualTime(e *Endpoint) {
	settings := e.settings()
	settings.DisableCloseByDTLS(true)
	e.api = newAPI(settings)
	e.beforeClose = func() { time.Sleep(time.Nanosecond) }
}

func (s *side) send(_ address.Address, m message.Envelope) error {
	s.mu.Lock()
	filter, through, other := s.filter, s.through, s.other
	s.mu.Unlock()
	if through != nil {
		defer through(&m)
	}
	if filter != nil && !filter(&m) || other == nil {
		return nil
	}
	if !other.endpoint.IsSignal(m) {
		s.t.Errorf("a signal to %s", m.To)
	}
	in, err := other.endpoint.Receive(m)
	if err != nil {
		s.t.Logf("a signal was dropped: %v", err)
		return nil
	}
	if other.incoming != nil {
		other.incoming(in)
	}
	return nil
}

func twoSides(t *testing.T, netA, netB transport.Net) (a, b *side) {
	loopback := func(net transport.Net) func(*Options) {
		return func(o *Options) {
			o.Net = net
			o.Loopback = net == nil
		}
	}
	a, b = newSide(t, loopback(netA)), newSide(t, loopback(netB))
	a.other, b.other = b, a
	return a, b
}

// joinAttempt is the attempt that join makes.
const joinAttempt = 4294967295

// join makes a connection from a to b, and returns when both stubs are live.
func join(t *testing.T, a, b *side, sinkA, sinkB func(stubs.Event)) (stubA, stubB *Stub) {
	t.Helper()
	var live sync.WaitGroup
	live.Add(2)
	watch := func(sink func(stubs.Event)) func(stubs.Event) {
		return func(e stubs.Event) {
			sink(e)
			if c, ok := e.(stubs.Changed); ok && c.Status == stubs.Live {
				live.Done()
			}
		}
	}
	answered := make(chan *Stub, 1)
	b.incoming = func(in Incoming) {
		if in.Kind == "offer" {
			answered <- b.endpoint.Answer(in.Peer, in.Attempt, watch(sinkB))
		}
	}
	stubA = a.endpoint.Dial(b.runtime, joinAttempt, watch(sinkA))
	stubB = <-answered
	live.Wait()
	return stubA, stubB
}
