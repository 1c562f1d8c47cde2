package server

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/openfiles"
	"github.com/hyroute/hyroute/node/auth"
)

const (
	openFileLimit = "open-file limit" // its name in errors, logs and metrics

	// A surplus connection has surplusTimeout to get its answer, or only surplusGrace while others wait.
	surplusTimeout = 5 * time.Second
	surplusGrace   = 250 * time.Millisecond
	// surplusShare divides the reserved descriptors: each listener may use one such part for surplus connections.
	surplusShare = 16
)

// warnOfOpenFileLimit is not a part of Check, whose process may have another limit than the node's.
func warnOfOpenFileLimit(logger *slog.Logger, connections int) {
	if limit := openfiles.Current(); limit > 0 && connections > limit.ForClients() {
		logger.Warn(fmt.Sprintf("limits.connections is %d, but the %s of %d leaves room for fewer than %d clients; "+
			"raise it with ulimit -n or LimitNOFILE", connections, openFileLimit, limit, limit.ForClients()))
	}
}

// A surplusConn has a descriptor that is reserved for storage, or the node has no memory for it. It is open only to
// tell the client so, or for a health check.
type surplusConn struct {
	net.Conn
	cause   *auth.LimitError
	began   time.Time
	closed  chan struct{} // also once it is kept
	closing sync.Once
}

func newSurplusConn(conn net.Conn, cause *auth.LimitError) *surplusConn {
	c := &surplusConn{Conn: conn, cause: cause, began: time.Now(), closed: make(chan struct{})}
	go c.closeAfter(surplusTimeout)
	return c
}

// closeAfter returns when the connection is closed, and closes it at that age.
func (c *surplusConn) closeAfter(age time.Duration) {
	select {
	case <-c.closed:
	case <-time.After(age - time.Since(c.began)):
		c.closing.Do(func() {
			c.Conn.Close()
			close(c.closed)
		})
	}
}

func (c *surplusConn) Close() error {
	defer c.closing.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// keep lets the connection stay in the place of one that has ended, and reports whether it can. It cannot keep a
// descriptor that is reserved for storage.
func (c *surplusConn) keep() bool {
	if c.cause.Limit == openFileLimit {
		return false
	}
	c.closing.Do(func() { close(c.closed) })
	return true
}

// asSurplus returns nil for a connection that has a place.
func asSurplus(conn net.Conn) *surplusConn {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	surplus, _ := conn.(*surplusConn)
	return surplus
}

type surplusKey struct{}

// withSurplusCause is an http.Server's ConnContext. It stores the cause for refuseSurplusRequests.
func withSurplusCause(ctx context.Context, conn net.Conn) context.Context {
	if surplus := asSurplus(conn); surplus != nil {
		return context.WithValue(ctx, surplusKey{}, surplus.cause)
	}
	return ctx
}

// A reservingListener marks its surplus connections, and keeps only a few of them open. Only one goroutine may call
// Accept.
type reservingListener struct {
	net.Listener
	limit   func() openfiles.Limit
	memory  *memoryGuard
	surplus []*surplusConn // the latest, oldest first
}

func (l *reservingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	limit := l.limit()
	cause := l.refusal(conn, limit)
	if cause == nil {
		return conn, nil
	}
	for len(l.surplus) >= max(1, limit.Reserved()/surplusShare) {
		l.surplus[0].closeAfter(surplusGrace)
		l.surplus = l.surplus[1:]
	}
	surplus := newSurplusConn(conn, cause)
	l.surplus = append(l.surplus, surplus)
	return surplus, nil
}

func (l *reservingListener) refusal(conn net.Conn, limit openfiles.Limit) *auth.LimitError {
	if limit.InReserve(conn) {
		return &auth.LimitError{Limit: openFileLimit, Value: int(limit)}
	}
	return l.memory.refusal(conn)
}
