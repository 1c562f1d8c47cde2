package server

import (
	"log/slog"
	"net/http"
	"net/url"
	"sync"
)

const defaultMuxRefusal = "the hyroute node refuses to be served through http.DefaultServeMux, which also publishes " +
	"this program's command line and profiles; mount the node on a mux from http.NewServeMux"

// refuseDefaultMux fails the requests that come through Go's default mux. The embedded NATS server and the Prometheus
// client link net/http/pprof and expvar, which add their routes to that mux. The node cannot remove them, because the
// program may have imported those packages on purpose.
func (s *Server) refuseDefaultMux(next http.Handler) http.Handler {
	var once sync.Once
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !cameThroughDefaultMux(r) || !publishesDebugRoutes(http.DefaultServeMux) {
			next.ServeHTTP(w, r)
			return
		}
		logger := s.config.Logger
		if !logger.Enabled(r.Context(), slog.LevelError) { // a program that has set no logger must see this too
			logger = slog.Default()
		}
		once.Do(func() { logger.Error(defaultMuxRefusal) })
		// The cause is only logged, because it would tell a visitor where to look.
		http.Error(w, "the hyroute node is mounted wrongly; the program's log says why", http.StatusInternalServerError)
	})
}

func cameThroughDefaultMux(r *http.Request) bool {
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if server != nil && (server.Handler == nil || server.Handler == http.Handler(http.DefaultServeMux)) {
		return true
	}
	if r.Pattern == "" {
		return false
	}
	_, pattern := http.DefaultServeMux.Handler(r) // the server's handler may be middleware around that mux
	return pattern == r.Pattern
}

// publishesDebugRoutes is false if the program has replaced the default mux by a new one.
func publishesDebugRoutes(mux *http.ServeMux) bool {
	const path = "/debug/pprof/cmdline"
	_, pattern := mux.Handler(&http.Request{Method: http.MethodGet, URL: &url.URL{Path: path}})
	return pattern == path || pattern == "GET "+path
}
