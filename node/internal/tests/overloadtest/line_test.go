package overloadtest

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
)

const (
	latency    = 10 * time.Millisecond
	packetSize = 8 << 10
)

// traffic counts what all lines carry.
type traffic struct{ packets, dials atomic.Int64 }

// A line is one client's way to the node. Unlike a testbed.Router, it treats each socket on its own, so that a login
// can overtake an earlier one.
type line struct {
	network   *memnet.Network
	processor *processor
	traffic   *traffic

	mu           sync.Mutex
	sockets      []*socket
	offlineUntil time.Time
	nextLogin    loginFault
	tokenDelay   time.Duration // of the next token
}

// A loginFault delays a login on its way to the node.
type loginFault struct {
	delay time.Duration
	reset bool // the client loses the socket meanwhile, and logs in on another
}

// A socket joins a client's connection to one with the node.
type socket struct {
	client, node net.Conn
	silent       atomic.Bool // nothing passes, and neither end is told
}

func (l *line) locked(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *line) dial(ctx context.Context, network, address string) (net.Conn, error) {
	l.traffic.dials.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Now().Before(l.offlineUntil) {
		return nil, syscall.ENETUNREACH
	}
	node, err := l.network.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	near, far := memnet.Pipe()
	s := &socket{client: far, node: node}
	l.sockets = append(l.sockets, s)
	go l.carry(s, s.client, s.node)
	go l.carry(s, s.node, s.client)
	return struct{ net.Conn }{near}, nil // hides InProcess, which would turn the client's watchdog off
}

// carry forwards one direction of a socket, and then its end.
func (l *line) carry(s *socket, from, to net.Conn) {
	packet := make([]byte, packetSize)
	for count := 0; ; count++ {
		n, err := from.Read(packet)
		time.Sleep(latency)
		l.processor.awaitRunning()
		if err != nil {
			break
		}
		l.traffic.packets.Add(1)
		if from == s.client && count == 1 { // the first packet is the HTTP request
			l.delayLogin(s)
		}
		if !s.silent.Load() {
			_, _ = to.Write(packet[:n]) // the other direction passes the end on
		}
	}
	if !s.silent.Load() {
		to.Close()
	}
}

func (l *line) delayLogin(s *socket) {
	var fault loginFault
	l.locked(func() {
		fault = l.nextLogin
		l.nextLogin = loginFault{}
	})
	if fault.reset {
		s.client.Close()
	}
	time.Sleep(fault.delay)
	l.processor.work(loginWork)
}

func (l *line) checkStruck() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.nextLogin != (loginFault{}) || len(l.sockets) == 0 {
		return errors.New("no login followed the last fault")
	}
	return nil
}

func (l *line) delayToken() {
	var delay time.Duration
	l.locked(func() {
		delay = l.tokenDelay
		l.tokenDelay = 0
	})
	time.Sleep(delay)
}

// drop ends the line's sockets. What the client has already sent may still arrive.
func (l *line) drop() {
	l.locked(func() {
		for _, s := range l.sockets {
			s.client.Close()
		}
		l.sockets = nil
	})
}

func (l *line) silence() {
	l.locked(func() {
		for _, s := range l.sockets {
			s.silent.Store(true)
		}
	})
}
