package server

import (
	"context"
	"net"
	"sync"

	"github.com/hyroute/hyroute/internal/memnet"
)

// pipeHost is the host in the URL with which in-process runtimes reach the node. It uses localhost because proxy
// settings do not apply to that name.
const pipeHost = "localhost:0"

// A pipeListener is an in-memory net.Listener. The node's own runtime connects through it, and so needs no TCP listener
// or certificate.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once

	network *memnet.Network // how dial reaches other hosts; nil: the system's network
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
}

// dial connects to the listener if host is pipeHost. It dials any other host, such as a peer node, over the network.
func (l *pipeListener) dial(ctx context.Context, network, host string) (net.Conn, error) {
	if host != pipeHost && l.network != nil {
		return l.network.Dial(ctx, network, host)
	}
	if host != pipeHost {
		return new(net.Dialer).DialContext(ctx, network, host)
	}
	client, server := memnet.Pipe()
	select {
	case l.conns <- server:
		if l.network != nil && l.network.WrapPipe != nil {
			return l.network.WrapPipe(client), nil
		}
		return client, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// offer passes an existing connection to Accept, or closes the connection if the listener is closed.
func (l *pipeListener) offer(conn net.Conn) {
	select {
	case l.conns <- conn:
	case <-l.closed:
		conn.Close()
	}
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return memnet.PipeAddr{} }
