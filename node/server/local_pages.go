package server

import (
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/hyroute/hyroute/node/internal/origins"
)

var (
	errForeignPage = errors.New("a node on loopback without logins admits only the pages of this computer; " +
		"list other hosts in --origins")
	errForeignName = errors.New("a node on loopback without logins is served only under a local name, such as " +
		"localhost; list other hosts in --origins")
)

// onlyLocalPages keeps other sites away from the WebSockets and the console of a node that is meant for one computer.
// Loopback alone does not, because the developer's browser runs their scripts.
func (s *Server) onlyLocalPages(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := s.checkUnpublished(r)
		switch {
		case err != nil:
		case origins.IsWebSocket(r):
			err = s.checkSocket(r)
		case s.config.Console != nil && strings.HasPrefix(r.URL.Path+"/", consolePath+"/"):
			err = s.checkName(r)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// checkSocket returns and logs why a page may not open a WebSocket.
func (s *Server) checkSocket(r *http.Request) error {
	if r.Header.Get("Origin") == "" || !s.servesOnlyLocally(r) { // a browser names the page of every WebSocket
		return nil
	}
	switch {
	case origins.IsLocalPage(r):
		return nil
	case origins.IsOwnHost(r):
		return s.checkName(r)
	}
	s.logRefusedPage(r, errForeignPage)
	return errForeignPage
}

// checkName returns and logs why a request, which may be a page's, is not served under its host name.
func (s *Server) checkName(r *http.Request) error {
	mayBePage := r.Header.Get("Origin") != "" || r.Method == http.MethodGet || r.Method == http.MethodHead
	if !mayBePage || !s.servesOnlyLocally(r) || origins.HasLocalName(r, s.config.Domain) {
		return nil
	}
	s.logRefusedPage(r, errForeignName)
	return errForeignName
}

// servesOnlyLocally reports whether nothing but loopback protects the node from a request, and nothing shows that the
// operator has published the node.
func (s *Server) servesOnlyLocally(r *http.Request) bool {
	c := &s.config
	if len(c.Origins) > 0 || s.hasLogins() || isPublicURL(c.PublicURL) {
		return false
	}
	return !beyondLoopback(s.listenAddress(r)) && origins.ArrivedOnLoopback(r) && !origins.IsProxied(r)
}

func isPublicURL(text string) bool {
	u, err := url.Parse(text)
	return text != "" && err == nil && beyondLoopback(net.JoinHostPort(u.Hostname(), "0"))
}

// hasLogins reports whether queues, topics and rooms need a login.
func (s *Server) hasLogins() bool { return s.settings.Load().HasLogins() }

// logRefusedPage warns, because a browser hides the response from the page.
func (s *Server) logRefusedPage(r *http.Request, cause error) {
	s.observer.warn("page", 1, "page refused",
		"origin", loggedName(r.Header.Get("Origin")), "host", loggedName(r.Host), "remote", r.RemoteAddr, "error", cause)
}
