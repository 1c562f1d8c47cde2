package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/protocol/httpapi"
)

var (
	errLoading  = errors.New("the node is starting")
	errJoining  = errors.New("the node is starting; it waits for its cluster, or for the queues to be loaded")
	errNoQuorum = errors.New("the other members of the cluster have stopped, so nothing can be stored or registered")
)

// withHealth returns a handler that answers /healthz and /readyz, and passes other requests to next.
func withHealth(ready func() error, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/healthz" && r.URL.Path != "/readyz" {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		if err := ready(); err != nil && r.URL.Path == "/readyz" {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
}

// A startupGate lets the HTTP listeners answer health checks while the node starts. On a single node, other requests
// wait until the node has started. A cluster node refuses them, because its start can take indefinitely long and the
// client can try another node.
type startupGate struct {
	clustered bool
	opened    chan struct{}

	// open sets these fields before it closes opened.
	auth     *auth.Authenticator
	handlers map[string]http.Handler // by listener name
}

func newStartupGate(clustered bool) *startupGate {
	return &startupGate{clustered: clustered, opened: make(chan struct{})}
}

func (g *startupGate) open(a *auth.Authenticator, handlers map[string]http.Handler) {
	g.auth = a
	g.handlers = handlers
	close(g.opened)
}

// pending returns why the gate is not open yet, or nil.
func (g *startupGate) pending() error {
	select {
	case <-g.opened:
		return nil
	default:
	}
	if g.clustered {
		return errJoining
	}
	return errLoading
}

// await is the awaitLogin of the HTTP listeners. Until the gate opens, it admits sockets without counting them.
func (g *startupGate) await(conn net.Conn) (*auth.PendingSocket, bool) {
	if g.pending() != nil {
		return nil, true
	}
	return awaiting(g.auth, HTTP)(conn)
}

// handler returns the handler for the named listener. running is a context that ends when the node stops.
func (g *startupGate) handler(running context.Context, listener string) http.Handler {
	cause := g.pending()
	starting := withHealth(func() error { return cause },
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !g.clustered {
				select {
				case <-g.opened:
				case <-running.Done():
				case <-r.Context().Done():
				}
			}
			if g.pending() != nil {
				w.Header().Set("Connection", "close")
				httpapi.Unavailable(w, cause)
				return
			}
			g.handlers[listener].ServeHTTP(w, r)
		}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if g.pending() == nil {
			g.handlers[listener].ServeHTTP(w, r)
		} else {
			starting.ServeHTTP(w, r)
		}
	})
}
