package server

import (
	"errors"
	"net/http"

	"github.com/hyroute/hyroute/node/internal/origins"
)

var errForeignMetrics = errors.New("a metrics listener on loopback is served only under a local name, such as " +
	"localhost; list other hosts in --origins, or have your proxy set X-Forwarded-For")

// onlyLocalNames keeps a rebound page from a metrics listener on loopback. That listener asks for no login, so the
// node's logins and its public URL change nothing here.
func (s *Server) onlyLocalNames(next http.Handler) http.Handler {
	if beyondLoopback(s.config.Metrics) {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !origins.HasLocalName(r, s.config.Domain) && !origins.IsProxied(r) && !origins.ListsHost(r, s.config.Origins) {
			s.logRefusedPage(r, errForeignMetrics)
			http.Error(w, errForeignMetrics.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
