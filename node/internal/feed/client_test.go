package feed

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/feedwire"
	"github.com/hyroute/hyroute/internal/pacing"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/internal/fanout"
	"github.com/hyroute/hyroute/runtime/address"
)

const (
	delay     = 5 * time.Millisecond // one way, unless a test chooses another
	roundTrip = 2 * delay
	// socketLimit makes a full packet 16 KiB, and the shared window 128 KiB on the socket and 32 KiB in the session.
	socketLimit = 64 << 10
)

var errLost = errors.New("the session has lost the packet")

// pass lets time go by, and returns when all that was due has happened.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// A line delivers in order, after a delay. The client's lock guards it.
type line struct {
	mu      *sync.Mutex
	delay   time.Duration
	queue   []func()
	due     int
	stalled bool
}

func (l *line) send(arrive func()) {
	l.queue = append(l.queue, arrive)
	time.AfterFunc(l.delay, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.due++
		l.flush()
	})
}

func (l *line) flush() {
	for ; l.due > 0 && !l.stalled; l.due-- {
		arrive := l.queue[0]
		l.queue = l.queue[1:]
		arrive()
	}
}

// stall holds up what is on the line, or lets it arrive.
func (l *line) stall(stalled bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stalled = stalled
	l.flush()
}

// A client is one runtime, with a socket and a session to the node. It is the directory of the node's hub.
type client struct {
	t           *testing.T
	runtime     address.Address
	hub         *fanout.Hub
	connections Connections
	gauge       pacing.Gauge

	mu          sync.Mutex // taken after a service's lock
	socket      *socket
	down, up    line // the socket's packets; all reports and acknowledgements
	lane, bulk  line // the session's lanes, which pass each other
	inbox       line // from the session to the program, which the socket's packets bypass
	readers     map[uint64]*reader
	sealed      map[[2]uint64]bool // by feed number and index
	lostPackets int                // on a socket, without the node's knowledge
	refusals    int
}

// withClient runs a test in virtual time. Afterwards, nothing may be left of the feeds.
func withClient(t *testing.T, test func(t *testing.T, c *client)) {
	synctest.Test(t, func(t *testing.T) {
		c := &client{t: t, readers: map[uint64]*reader{}, sealed: map[[2]uint64]bool{}}
		c.socket = &socket{client: c}
		var err error
		c.runtime, err = address.Parse("runtime://example.org/client")
		testbed.Check(t, err)
		c.hub, err = fanout.New(c, nil)
		testbed.Check(t, err)
		for _, l := range c.lines() {
			*l = line{mu: &c.mu, delay: delay}
		}
		c.inbox.delay = 0
		c.measure(roundTrip, socketLimit)
		t.Cleanup(func() {
			if len(c.connections.byRuntime) > 0 {
				t.Error("the connection outlasts its feeds")
			}
		})
		test(t, c)
	})
}

func (c *client) lines() []*line { return []*line{&c.down, &c.up, &c.lane, &c.bulk, &c.inbox} }

func (c *client) do(action func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	action()
}

func (c *client) measure(roundTrip time.Duration, limit int) {
	c.gauge.Store(pacing.Progress{RoundTrip: roundTrip, Rate: 2 * limit, Limit: limit})
}

// reconnect replaces the socket. What was on the old one is lost.
func (c *client) reconnect() { c.do(func() { c.socket = &socket{client: c} }) }

func (c *client) Locate(address.Address) (target fanout.Target) {
	c.do(func() { target.Socket = c.socket })
	return target
}

func (c *client) Gauge(address.Address) (*pacing.Gauge, bool) { return &c.gauge, true }
func (c *client) Stamped(uint64) fanout.Socket                { return nil }

type socket struct {
	client *client
	full   bool // it refuses packets
	dead   bool // it takes packets, and loses them
}

func (s *socket) Write(number uint64, envelope []byte) bool {
	c := s.client
	c.mu.Lock()
	defer c.mu.Unlock()
	header, size, _ := feedwire.ReadHeader(envelope)
	if c.sealed[[2]uint64{number, header.Index}] {
		c.t.Errorf("the nonce %d is used twice", header.Index)
	}
	c.sealed[[2]uint64{number, header.Index}] = true
	r := c.readers[number]
	r.trips = append(r.trips, trip{header.Index, OverSocket, !header.Prompt, len(envelope) - size, time.Now()})
	if s.full {
		c.refusals++
		return false
	}
	envelope = slices.Clone(envelope)
	c.down.send(func() {
		if s.dead || s != c.socket {
			c.lostPackets++
			return
		}
		r.readSocket(s, envelope)
	})
	return true
}

func (s *socket) report(header feedwire.Header) {
	c := s.client
	c.up.send(func() {
		if s.dead || s != c.socket {
			return
		}
		if err := c.hub.Report(c.runtime.String(), header.Append(nil)); err != nil {
			c.t.Error(err)
		}
	})
}

// post carries a packet in the session, which acknowledges it on arrival unless it asks for a confirmation.
func (c *client) post(r *reader, p *Packet) {
	data, confirm := p.EncodeItems(1), p.Confirm
	c.mu.Lock()
	defer c.mu.Unlock()
	header, records, _ := feedwire.ReadSessionPacket(data)
	if header.Stream != p.Feed().Stream() || header.Index != p.Index {
		c.t.Errorf("the packet %d has the header %+v", p.Index, header)
	}
	r.trips = append(r.trips, trip{p.Index, p.Path, !header.Prompt, len(records), time.Now()})
	lane := &c.lane
	if p.Path == OverBulkLane {
		lane = &c.bulk
	}
	acknowledge := func() { c.up.send(func() { p.Finish(nil) }) }
	lane.send(func() {
		if r.cutOff {
			c.up.send(func() { p.Finish(errLost) })
			return
		}
		r.reached = max(r.reached, header.Index+1)
		if !confirm {
			acknowledge()
		}
		c.inbox.send(func() {
			r.readSession(header.Index, records)
			if confirm {
				acknowledge()
			}
		})
	})
}
