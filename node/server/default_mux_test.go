package server

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestMountingOnTheDefaultMuxIsRefused(t *testing.T) {
	original := http.DefaultServeMux
	defer func() { http.DefaultServeMux = original }()
	if !publishesDebugRoutes(original) {
		t.Fatal("no dependency adds its routes to the default mux, so the refusal is obsolete")
	}
	middleware := func(w http.ResponseWriter, r *http.Request) { http.DefaultServeMux.ServeHTTP(w, r) }
	own := http.NewServeMux()
	for _, c := range []struct {
		name    string
		handler http.Handler // of the program's server
		errors  int
	}{
		{"no handler", nil, 1},
		{"middleware", http.HandlerFunc(middleware), 1},
		{"its own mux", own, 0},
	} {
		n := start(t, "")
		http.DefaultServeMux = http.NewServeMux() // a pattern cannot be removed from the original
		http.Handle("GET /debug/pprof/cmdline", original)
		if c.errors > 0 {
			http.Handle("/ws", n)
		} else {
			own.Handle("/ws", n)
		}
		program := httptest.NewServer(c.handler)
		for range 2 {
			response := must(http.Get(program.URL + "/ws"))
			response.Body.Close()
			if refused := response.StatusCode == http.StatusInternalServerError; refused != (c.errors > 0) {
				t.Errorf("with %s: %s", c.name, response.Status)
			}
		}
		program.Close()
		if got := strings.Count(n.log.String(), "http.NewServeMux"); got != c.errors {
			t.Errorf("with %s: %d errors", c.name, got)
		}
	}
}
