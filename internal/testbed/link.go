package testbed

import (
	"bytes"
	"cmp"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	segmentSize   = 1400     // what a slow link moves at a time
	maxBurst      = 32 << 10 // what a fast link moves at a time
	maxBursts     = 4096     // in flight on one connection; beyond it, a receiver that does not read stops the link
	defaultBuffer = 256 << 10
)

// A Shape describes one direction of a link. The zero value is unlimited.
type Shape struct {
	Rate  int           // bytes per second, for all connections together; 0: unlimited
	Delay time.Duration // one way
	// Buffer is how many bytes a sender can write ahead of the link, on each connection; 0: 256 KiB. It is exact on an
	// in-memory network. On real sockets the sender's own buffer adds to it.
	Buffer int
}

func (s Shape) String() string {
	if s == (Shape{}) {
		return "unlimited"
	}
	return fmt.Sprintf("%d kbit/s, %v, buffer %d kB", s.Rate*8/1000, s.Delay, s.Buffer/1000)
}

// Duration returns how long the link takes to transmit this many bytes, without its delay.
func (s Shape) Duration(bytes int) time.Duration {
	if s.Rate == 0 {
		return 0
	}
	return time.Duration(bytes) * time.Second / time.Duration(s.Rate)
}

// burst returns how many bytes the link moves at a time. A fast link moves those of 5 ms, which spares timers.
func (s Shape) burst() int {
	if s.Rate == 0 {
		return maxBurst
	}
	return min(max(s.Rate/200, segmentSize), s.Rate, maxBurst)
}

// A Link is one direction of a Router. It loses nothing, and its connections take turns.
type Link struct {
	bytes        atomic.Int64
	stalledUntil atomic.Int64 // in Unix nanoseconds

	mu      sync.Mutex
	shape   Shape
	freeAt  time.Time  // when the link has transmitted all bursts that have a turn
	senders []net.Conn // the router's ends of the connections that feed the link
}

// SetShape changes the link, also for the bytes that wait in its buffers.
func (l *Link) SetShape(shape Shape) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shape = shape
	for _, sender := range l.senders {
		setBuffer(sender, cmp.Or(shape.Buffer, defaultBuffer))
	}
}

// Stall keeps what arrives in the next d from the receiver until then, as if that process did not run.
func (l *Link) Stall(d time.Duration) { l.stalledUntil.Store(time.Now().Add(d).UnixNano()) }

// Shape returns the current shape.
func (l *Link) Shape() Shape {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shape
}

// Bytes returns how many bytes the link has transmitted. Those that a broken connection left in a buffer do not count.
func (l *Link) Bytes() int64 { return l.bytes.Load() }

// attach makes the connection's receive buffer the link's buffer.
func (l *Link) attach(sender net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.senders = append(l.senders, sender)
	if l.shape.Buffer > 0 {
		setBuffer(sender, l.shape.Buffer)
	}
}

func setBuffer(conn net.Conn, bytes int) {
	conn.(interface{ SetReadBuffer(int) error }).SetReadBuffer(bytes) // fails only on a closed connection
}

// A burst is a part of a connection's bytes, in flight.
type burst struct {
	data    []byte // nil: the end of the connection
	arrival time.Time
}

// carry passes a connection's bytes to deliver, until either fails or the test has ended.
func (l *Link) carry(sender net.Conn, ended <-chan struct{}, deliver func([]byte) error) {
	inFlight := make(chan burst, maxBursts)
	stopped := make(chan struct{})
	defer close(stopped)
	go l.transmit(sender, inFlight, stopped)
	for b := range inFlight {
		if !sleepUntil(b.arrival, ended) || b.data == nil {
			return
		}
		sleepUntil(time.Unix(0, l.stalledUntil.Load()), ended)
		if err := deliver(b.data); err != nil {
			return
		}
	}
}

// transmit reads from the sender at the link's rate.
func (l *Link) transmit(sender net.Conn, inFlight chan<- burst, stopped <-chan struct{}) {
	defer close(inFlight)
	buffer := make([]byte, maxBurst)
	for {
		n, err := sender.Read(buffer[:l.Shape().burst()])
		sent, arrival := l.takeTurn(n)
		b := burst{arrival: arrival}
		if err == nil {
			b.data = bytes.Clone(buffer[:n])
		}
		select {
		case inFlight <- b:
		case <-stopped:
			return
		}
		if err != nil || !sleepUntil(sent, stopped) {
			return
		}
	}
}

// takeTurn reserves the link for n bytes. Each connection has one turn at a time, so they share the link equally.
func (l *Link) takeTurn(n int) (sent, arrival time.Time) {
	l.bytes.Add(int64(n))
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.freeAt.Before(now) {
		l.freeAt = now
	}
	l.freeAt = l.freeAt.Add(l.shape.Duration(n))
	return l.freeAt, l.freeAt.Add(l.shape.Delay)
}

// sleepUntil reports whether the time came before stop was closed.
func sleepUntil(t time.Time, stop <-chan struct{}) bool {
	wait := time.Until(t)
	if wait <= 0 {
		return true
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-stop:
		return false
	}
}
