package server

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/hyroute/hyroute/internal/nonblocking"
	"github.com/hyroute/hyroute/internal/sleep"
	"github.com/hyroute/hyroute/node/auth"
)

const handshakeTimeout = 10 * time.Second

// An awaitLogin registers a socket that has not logged in yet. It is Authenticator.AwaitLogin, bound to one protocol.
type awaitLogin func(net.Conn) (*auth.PendingSocket, bool)

func awaiting(a *auth.Authenticator, protocol string) awaitLogin {
	return func(conn net.Conn) (*auth.PendingSocket, bool) {
		return a.AwaitLogin(protocol, conn.RemoteAddr().String(), func() { conn.Close() })
	}
}

// accept serves the connections of l, at most limit at once, and closes any beyond that. It returns when l is closed
// and all connections have ended. Cancelling ctx closes the connections.
func accept(
	ctx context.Context, l net.Listener, serve func(net.Conn), limit int, await awaitLogin, logger *slog.Logger,
) {
	var group sync.WaitGroup
	defer group.Wait()
	slots := make(chan struct{}, limit)
	warn := rate.Sometimes{Interval: logInterval}
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			warn.Do(func() { logger.Warn("cannot accept connections", "error", err) })
			sleep.For(ctx, 100*time.Millisecond) // usually too many open files
			continue
		}
		select {
		case slots <- struct{}{}:
			group.Go(func() {
				defer func() { <-slots }()
				serveConn(ctx, conn, serve, await, logger)
			})
		default:
			warn.Do(func() { logger.Warn("too many connections", "limit", "limits.connections") })
			conn.Close()
		}
	}
}

func serveConn(ctx context.Context, conn net.Conn, serve func(net.Conn), await awaitLogin, logger *slog.Logger) {
	raw := conn
	secure, ok := conn.(*tls.Conn)
	if ok {
		raw = secure.NetConn()
	}
	nonblocking.LimitUnsentOn(raw)
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	if ok {
		pending, _ := await(raw) // a refusal closes the socket, which fails the handshake
		limited, cancel := context.WithTimeout(ctx, handshakeTimeout)
		err := secure.HandshakeContext(limited)
		cancel()
		pending.Done()
		if err != nil {
			logger.Debug("TLS handshake failed", "remote", conn.RemoteAddr().String(), "error", err)
			return
		}
	}
	serve(conn)
}
