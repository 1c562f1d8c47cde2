package server

import (
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/auth"
)

// newHTTPServer returns a server with timeouts and a header size limit that keeps at most limit connections open. A
// connection stops counting once it is upgraded to a WebSocket.
func newHTTPServer(handler http.Handler, limit int, await awaitLogin, logger *slog.Logger) *http.Server {
	var open atomic.Int64
	var pending sync.Map // net.Conn to *auth.PendingSocket
	return &http.Server{
		Handler:        handler,
		ReadTimeout:    handshakeTimeout,
		WriteTimeout:   10 * time.Minute,
		IdleTimeout:    2 * time.Minute,
		MaxHeaderBytes: 64 << 10,
		ErrorLog:       slog.NewLogLogger(logger.Handler(), slog.LevelDebug),
		ConnContext:    withSurplusCause,
		ConnState: func(conn net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				if open.Add(1) > int64(limit) {
					conn.Close()
				}
				socket, _ := await(conn)
				pending.Store(conn, socket)
			case http.StateActive, http.StateIdle:
				if socket, ok := pending.Load(conn); ok {
					socket.(*auth.PendingSocket).SetBusy(state == http.StateActive)
				}
			case http.StateHijacked, http.StateClosed:
				open.Add(-1)
				if socket, ok := pending.LoadAndDelete(conn); ok {
					socket.(*auth.PendingSocket).Done()
				}
			}
		},
	}
}

// limitUpgrades refuses a WebSocket upgrade from an IP address that has too many sockets without a login. Behind a
// proxy, this is the first place where the client's address is known. Refusing before the upgrade also avoids holding
// the socket for a WebSocket closing handshake.
func limitUpgrades(a *auth.Authenticator, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != "" {
			pending, ok := a.AwaitLogin(HTTP, r.RemoteAddr, func() {})
			if !ok {
				w.Header().Set("Connection", "close")
				http.Error(w, auth.ErrTooManyPending.Error(), http.StatusTooManyRequests)
				return
			}
			pending.Done()
		}
		next.ServeHTTP(w, r)
	})
}

// behindProxies sets RemoteAddr to the nearest hop in X-Forwarded-For that is not a trusted proxy. Earlier hops are
// ignored, because the client can forge them.
func behindProxies(proxies []netip.Prefix, next http.Handler) http.Handler {
	trusted := func(ip netip.Addr) bool {
		return slices.ContainsFunc(proxies, func(p netip.Prefix) bool { return p.Contains(ip.Unmap()) })
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		remote, err := netip.ParseAddrPort(r.RemoteAddr)
		if err != nil || !trusted(remote.Addr()) {
			next.ServeHTTP(w, r)
			return
		}
		for _, hop := range slices.Backward(strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")) {
			hop = strings.TrimSpace(hop)
			if host, _, err := net.SplitHostPort(hop); err == nil {
				hop = host
			}
			ip, err := netip.ParseAddr(hop)
			if err != nil || !trusted(remote.Addr()) {
				break
			}
			remote = netip.AddrPortFrom(ip, remote.Port()) // the proxy's port distinguishes a client's sockets
		}
		forwarded := *r
		forwarded.RemoteAddr = remote.String()
		next.ServeHTTP(w, &forwarded)
	})
}
