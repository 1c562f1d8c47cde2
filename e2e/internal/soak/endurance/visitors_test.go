package endurance_test

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/stubs"
)

// A line is a client's way to the nodes. Once it is cut, the client has vanished.
type line struct {
	open stubs.DialFunc

	mu    sync.Mutex
	conns []net.Conn
	isCut bool
}

func (l *line) dial(ctx context.Context, network, address string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isCut {
		return nil, net.ErrClosed
	}
	conn, err := l.open(ctx, network, address)
	if err == nil {
		l.conns = append(l.conns, conn)
	}
	return conn, err
}

func (l *line) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isCut = true
	for _, conn := range l.conns {
		conn.Close()
	}
}

// A visitor is a short-lived client, with a new key, name, user and token.
type visitor struct {
	*host.Runtime
	line *line
}

func (r *round) connectVisitor() visitor {
	l := &line{open: r.dial}
	o := r.options(r.name)
	o.Dial = l.dial
	v := visitor{must(host.Connect(r.ctx, r.node.URL(), o)), l}
	check(v.Ready(r.ctx))
	return v
}

// visit uses each of the node's services and the backend, and leaves everything open.
func (r *round) visit() visitor {
	v := r.connectVisitor()
	must(v.Request(r.ctx, r.backend.Address(), r.name))
	must(r.backend.Request(r.ctx, v.Address(), r.name))

	must(v.Topic("inbox."+r.name).Subscribe(r.ctx, r.consume))
	r.deliver(func(text string) error { return r.backend.Topic("inbox."+r.name).Publish(r.ctx, text) })
	replies := must(v.TemporaryQueue(r.ctx))
	must(replies.Consume(r.ctx, r.consume))
	r.deliver(func(text string) error { return r.backend.Queue(replies.Address()).Send(r.ctx, text) })

	own := must(v.Join(r.ctx, r.name, host.JoinOptions{State: r.name}))
	r.follow(must(own.OpenLog(r.ctx, host.RoomLogOptions{Live: true})))
	return v
}

func (r *round) closingVisitor() {
	v := r.visit()
	lobby := must(v.Join(r.ctx, "lobby", host.JoinOptions{State: r.name}))
	r.deliver(func(text string) error { return lobby.Broadcast(r.ctx, text) })
	log := must(lobby.OpenLog(r.ctx, host.RoomLogOptions{Live: true, Last: 1}))
	r.deliver(func(text string) error { return log.Append(r.ctx, text) })
	check(v.Close())
}

func (r *round) vanishingVisitor() { r.vanish(r.visit()) }

func (r *round) vanish(v visitor) {
	v.line.cut()
	if r.direct {
		v.BreakDirect()
	}
	r.leaving.Go(func() { v.Close() })
}

// visitDirectly lets the backend dial, because a runtime accepts only ten direct connections in a minute.
func (r *round) visitDirectly() visitor {
	v := r.connectVisitor()
	for must(r.backend.Request(r.ctx, v.Address(), r.name)).Path != host.Direct {
		time.Sleep(20 * time.Millisecond)
	}
	return v
}

func (r *round) closingPeer() { check(r.visitDirectly().Close()) }

func (r *round) vanishingPeer() { r.vanish(r.visitDirectly()) }
