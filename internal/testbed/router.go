package testbed

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
)

// A Router forwards TCP connections to a node. It can cut them, or forget them as a NAT does: neither end is told. If
// a test does either and never hits a connection, the test fails. Its links are unlimited until a test shapes them.
type Router struct {
	URL        string
	generation atomic.Int64 // connections of an earlier one are forgotten
	Passed     atomic.Int64 // bytes
	Up, Down   Link         // to the node, and from it
	accepted   atomic.Int64

	dial dialFunc

	mu     sync.Mutex
	target string
	open   []net.Conn
	faults int // calls of Cut and Forget
	struck int // connections that those calls found
}

// StartRouter forwards to the node at this URL until the test ends.
func StartRouter(t testing.TB, node string) *Router {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return startRouter(t, listener, new(net.Dialer).DialContext, node)
}

// StartRouterOn is StartRouter on an in-memory network.
func StartRouterOn(t testing.TB, network *memnet.Network, node string) *Router {
	listener, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return startRouter(t, listener, network.Dial, node)
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func startRouter(t testing.TB, listener net.Listener, dial dialFunc, node string) *Router {
	r := &Router{URL: "ws://" + listener.Addr().String() + "/ws", dial: dial}
	r.PointAt(node)
	ended := make(chan struct{})
	t.Cleanup(func() {
		listener.Close()
		close(ended)
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.faults > 0 && r.struck == 0 {
			t.Error("the router was to cut or forget connections, but had none")
		}
	})
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(client, r.generation.Load(), ended)
		}
	}()
	return r
}

// Forget stops passing the bytes of the open connections.
func (r *Router) Forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countFault()
	r.generation.Add(1)
}

func (r *Router) countFault() {
	r.faults++
	r.struck += len(r.open)
}

// PointAt sends new connections to the node at this URL.
func (r *Router) PointAt(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.target = strings.TrimSuffix(strings.TrimPrefix(node, "ws://"), "/ws")
}

// Cut closes the open connections. New ones are taken.
func (r *Router) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.countFault()
	r.closeAll()
}

// CutAny is Cut for a client that may have no connection just now.
func (r *Router) CutAny() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeAll()
}

func (r *Router) closeAll() {
	for _, connection := range r.open {
		connection.Close()
	}
	r.open = nil
}

// Connections returns how many connections the router has accepted.
func (r *Router) Connections() int { return int(r.accepted.Load()) }

func (r *Router) serve(client net.Conn, generation int64, ended <-chan struct{}) {
	defer client.Close()
	r.accepted.Add(1)
	r.mu.Lock()
	target := r.target
	r.open = append(r.open, client)
	r.mu.Unlock()
	r.Up.attach(client)
	handshake := r.Up.Shape().Delay + r.Down.Shape().Delay
	if !sleepUntil(time.Now().Add(handshake), ended) {
		return
	}
	server, err := r.dial(context.Background(), "tcp", target)
	if err != nil {
		return
	}
	defer server.Close()
	r.Down.attach(server)
	known := func() bool { return r.generation.Load() == generation }
	forward := func(link *Link, from, to net.Conn) {
		link.carry(from, ended, func(b []byte) error {
			if !known() {
				return nil
			}
			r.Passed.Add(int64(len(b)))
			_, err := to.Write(b)
			return err
		})
		if known() {
			to.(interface{ CloseWrite() error }).CloseWrite()
		}
	}
	go forward(&r.Up, client, server)
	go forward(&r.Down, server, client)
	<-ended
}
