package server

import (
	"log/slog"
	"net/http"
	"net/url"
	"sync"
)

const defaultMuxWarning = "the hyroute node is served through http.DefaultServeMux, which also publishes this " +
	"program's command line and profiles at /debug/pprof/ and /debug/vars; mount the node on a mux from http.NewServeMux"

// warnOfDefaultMux warns once if the node is mounted on Go's default mux. The embedded NATS server and the Prometheus
// client link net/http/pprof and expvar, which add their routes to that mux. The node cannot remove them, because the
// program may have imported those packages on purpose.
func (s *Server) warnOfDefaultMux(next http.Handler) http.Handler {
	var once sync.Once
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cameThroughDefaultMux(r) && publishesDebugRoutes(http.DefaultServeMux) {
			logger := s.config.Logger
			if !logger.Enabled(r.Context(), slog.LevelWarn) { // a program that has set no logger must see this too
				logger = slog.Default()
			}
			once.Do(func() { logger.Warn(defaultMuxWarning) })
		}
		next.ServeHTTP(w, r)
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
