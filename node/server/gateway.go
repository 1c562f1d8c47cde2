package server

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/cluster/lease"
	"github.com/hyroute/hyroute/node/internal/cluster/mesh"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/internal/cluster/tunnel"
)

// ownerWait is how long a new connection waits for a failover.
const ownerWait = 15 * time.Second

// A gateway tunnels client connections and HTTP API calls between this node and the queue owner, which holds the lease.
type gateway struct {
	conn      *natsconn.Conn
	lease     *lease.Lease
	mesh      *mesh.Mesh
	budget    *budget.Budget
	timeout   time.Duration
	forwarded atomic.Int64

	mu   sync.Mutex
	term string
	link *tunnel.Link // the tunnel to the queue owner of term
}

func openGateway(ctx context.Context, conn *natsconn.Conn, m *mesh.Mesh, memory *budget.Budget) (*gateway, error) {
	l, err := lease.Open(ctx, conn, m.Timeout()*3/2)
	if err != nil {
		return nil, err
	}
	l.Node = m.ID()
	l.Eligible = func() bool { return m.View().Eligible }
	l.Unfit = func() bool { return m.View().Unfit }
	return &gateway{conn: conn, lease: l, mesh: m, budget: memory, timeout: 2 * m.Timeout()}, nil
}

func (g *gateway) subject(term string) string { return g.conn.Subject("tunnel." + term) }

func (g *gateway) listen(term *lease.Term, serve func(string, net.Conn)) error {
	return tunnel.Listen(term.Context, g.conn, g.subject(term.ID), g.timeout, serve)
}

// awaitOwner waits up to ownerWait for a node to serve the queues, and returns the ID of that node's lease term. It
// returns "" if the client should try another node.
func (g *gateway) awaitOwner(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, ownerWait)
	defer cancel()
	for !g.mesh.Aside() {
		holder, changed := g.lease.Holder()
		if holder.Serving {
			return holder.Term
		}
		if ctx.Err() != nil || g.mesh.Ready() != nil {
			return ""
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ""
}

// disconnect ends the forwarded connections, so that their clients go to another node.
func (g *gateway) disconnect() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.link != nil {
		g.link.Close()
	}
}

func (g *gateway) forward(ctx context.Context, term, protocol string, conn net.Conn) {
	link, err := g.dial(ctx, term)
	if err != nil {
		conn.Close()
		return
	}
	g.forwarded.Add(1)
	defer g.forwarded.Add(-1)
	link.Forward(protocol, conn, g.budget)
}

// dial returns the link to the owner of term, which all forwarded connections share. dial does not close the link to a
// previous owner: that node closes it, or it times out.
func (g *gateway) dial(ctx context.Context, term string) (*tunnel.Link, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.term != term || g.link.Ended() {
		link, err := tunnel.Dial(ctx, g.conn, g.subject(term), g.timeout)
		if err != nil {
			return nil, err
		}
		g.term = term
		g.link = link
	}
	return g.link, nil
}
