// Package memnet provides connections that stay in the process. A node reaches its own runtime through a [Pipe]. Tests
// put whole nodes and their clients on a [Network], because a goroutine that waits for a real socket stops the clock of
// testing/synctest.
package memnet

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"sync"
	"syscall"
)

const (
	firstFreePort = 32768
	backlog       = 1024 // connections that a listener has not accepted yet
)

// A Network is the TCP of one computer: it ignores host names, and finds listeners by port. The zero value is ready
// for use, and its methods are safe for concurrent use.
type Network struct {
	// WrapPipe, if set before a node starts, wraps the end of the Pipe that the node's own runtime uses. Work takes no
	// virtual time, so this is how a test limits the speed of that runtime.
	WrapPipe func(*Conn) net.Conn

	mu        sync.Mutex
	listeners map[int]*listener
	allocated int // the number of ports that freePort has returned
}

type contextKey struct{}

// NewContext returns a context with which server.StartContext puts a node on n. The network is not a field of the
// node's configuration, because that is public.
func NewContext(ctx context.Context, n *Network) context.Context {
	return context.WithValue(ctx, contextKey{}, n)
}

// FromContext returns the network given to NewContext, or nil.
func FromContext(ctx context.Context) *Network {
	n, _ := ctx.Value(contextKey{}).(*Network)
	return n
}

// Listen listens on host:port. Port 0 means any free port.
func (n *Network) Listen(address string) (net.Listener, error) {
	port, err := portOf(address)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if port == 0 {
		port = n.freePort()
	}
	if n.listeners[port] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: loopback(port), Err: syscall.EADDRINUSE}
	}
	if n.listeners == nil {
		n.listeners = map[int]*listener{}
	}
	l := &listener{network: n, port: port, waiting: make(chan net.Conn, backlog)}
	n.listeners[port] = l
	return l, nil
}

// Dial connects to a listener of this network. It has the signature of net.Dialer.DialContext.
func (n *Network) Dial(ctx context.Context, _, address string) (net.Conn, error) {
	port, err := portOf(address)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	to := loopback(port)
	l := n.listeners[port]
	if l == nil || len(l.waiting) == backlog {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: to, Err: syscall.ECONNREFUSED}
	}
	from := loopback(n.freePort())
	client, server := Pipe()
	l.waiting <- newSocket(server, to, from)
	return newSocket(client, from, to), nil
}

// Client returns an HTTP client that dials on this network.
func (n *Network) Client() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: n.Dial}}
}

// freePort returns a port that it has not returned before. The caller must hold n.mu.
func (n *Network) freePort() int {
	n.allocated++
	return firstFreePort + n.allocated
}

func portOf(address string) (int, error) {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(port)
}

func loopback(port int) net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port} }

type listener struct {
	network *Network
	port    int
	waiting chan net.Conn // written and closed under network.mu
}

func (l *listener) Accept() (net.Conn, error) {
	conn, ok := <-l.waiting
	if !ok {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.port] != l {
		return net.ErrClosed
	}
	delete(l.network.listeners, l.port)
	close(l.waiting)
	for conn := range l.waiting {
		conn.Close()
	}
	return nil
}

func (l *listener) Addr() net.Addr { return loopback(l.port) }

// A socket is a Conn with TCP addresses. It hides Conn.InProcess, so that clients watch it for silence as they would a
// real socket.
type socket struct {
	net.Conn
	pipe          *Conn
	local, remote net.Addr
}

func newSocket(pipe *Conn, local, remote net.Addr) *socket {
	return &socket{Conn: pipe, pipe: pipe, local: local, remote: remote}
}

func (s *socket) LocalAddr() net.Addr   { return s.local }
func (s *socket) RemoteAddr() net.Addr  { return s.remote }
func (s *socket) TryWrite(b []byte) int { return s.pipe.TryWrite(b) }

// CloseWrite ends this direction only, like that of a net.TCPConn.
func (s *socket) CloseWrite() error {
	out := s.pipe.out
	out.update(func() { out.writer.closed = true })
	return nil
}

// SetReadBuffer sets how many bytes the other end can write before this end reads them.
func (s *socket) SetReadBuffer(bytes int) error {
	in := s.pipe.in
	in.update(func() { in.limit = bytes })
	return nil
}
