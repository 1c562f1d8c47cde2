package server

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"

	"github.com/hyroute/hyroute/node/internal/origins"
)

// publishedError returns the refusal of a node that others can reach, although nothing says who may use it.
func publishedError(sign string) error {
	return fmt.Errorf("%s, but nothing says who may use this node; require logins with auth.jwt or users "+
		"(docs/access.md), or admit everyone with --anonymous or `auth.anonymous: true`", sign)
}

// chooseAccess applies Config.Anonymous. It returns an error if the flags publish a node that is only for its computer.
func (s *settings) chooseAccess(c *Config) error {
	if c.Anonymous {
		if s.forbidsAnonymous() {
			return errors.New("auth.anonymous: false contradicts --anonymous")
		}
		s.Auth.Anonymous = new(true)
	}
	if !s.IsLocal() {
		return nil
	}
	switch {
	case c.listensBeyondLoopback(), c.Cluster != nil && beyondLoopback(c.Cluster.Listen):
		return publishedError("a listener goes beyond loopback")
	case c.PublicURL != "":
		return publishedError("--public-url is set")
	case len(c.TrustedProxies) > 0:
		return publishedError("--trusted-proxies is set")
	}
	return nil
}

// checkUnpublished returns and logs why a node that is only for its computer does not serve a request. A proxy, or the
// server of an embedding program, shows only in its requests.
func (s *Server) checkUnpublished(r *http.Request) error {
	var err error
	switch {
	case !s.settings.Load().IsLocal():
		return nil
	case beyondLoopback(s.listenAddress(r)), origins.ArrivedBeyondLoopback(r):
		err = publishedError("the HTTP server goes beyond loopback")
	case origins.MayBeProxied(r):
		err = publishedError("this request came through a proxy, or under a public name")
	default:
		return nil
	}
	s.observer.warn("published", 1, "request refused", "host", loggedName(r.Host), "remote", r.RemoteAddr, "error", err)
	return err
}

// listenAddress returns the address of the HTTP server that got a request, which may be an embedding program's.
func (s *Server) listenAddress(r *http.Request) string {
	if server, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok && server.Addr != "" {
		return server.Addr
	}
	return s.config.Listen
}

// listensBeyondLoopback reports whether the clients of other computers can reach a listener.
func (c *Config) listensBeyondLoopback() bool {
	isBeyond := func(a Acceptor) bool { return beyondLoopback(a.Listen) }
	return beyondLoopback(c.Listen) || slices.ContainsFunc(c.acceptors(), isBeyond)
}

func beyondLoopback(listen string) bool {
	host, _, err := net.SplitHostPort(listen)
	return err == nil && host != "localhost" && !net.ParseIP(host).IsLoopback()
}
