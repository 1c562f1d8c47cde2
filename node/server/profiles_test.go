package server

import (
	"fmt"
	"testing"
)

func TestProfilesAreOnlyOnTheMetricsListener(t *testing.T) {
	const goroutines = "/debug/pprof/goroutine?debug=1"
	n := start(t, "", func(c *Config) { c.Pprof = true })
	contains(t, n.get(Metrics, goroutines), "goroutine profile: total")
	contains(t, n.get(Metrics, "/debug/pprof/cmdline"), "403 Forbidden")
	contains(t, n.get(HTTP, goroutines), "404 Not Found")
	contains(t, start(t, "").get(Metrics, goroutines), "404 Not Found")

	_, err := Check(Config{InMemory: true, Pprof: true})
	contains(t, fmt.Sprint(err), "Pprof needs Metrics")
	contains(t, fmt.Sprint(Check(Config{InMemory: true, Pprof: true, Metrics: ":9090"})), "can profile the node")
}
