package slowlinktest

import (
	"net/http/httptest"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

func checkExpired(t *testing.T, node *bubble.Node, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("the handler got %q, want %q", got, want)
	}
	metrics := httptest.NewRecorder()
	node.MetricsHandler().ServeHTTP(metrics, httptest.NewRequest("GET", "/metrics", nil))
	if !regexp.MustCompile(`(?m)reason="expired"} 1$`).Match(metrics.Body.Bytes()) {
		t.Error("the node has not counted one expired message")
	}
}

func TestMessageExpiresWhilePrefetched(t *testing.T) {
	eachKind(t, func(t *testing.T, kind consumerKind) {
		node := bubble.Start(t, server.Config{})
		backend := node.Connect(host.Options{})
		far, _ := connectFar(node, 100*time.Millisecond)
		var got record[string]
		kind.consume(t, far, func(m *host.Delivered) {
			got.add(m.Text())
			time.Sleep(2 * time.Second)
		})
		time.Sleep(3 * time.Hour) // the clocks may have drifted
		kind.send(t, backend, "first", host.Properties{Group: "g", TTL: time.Second})
		kind.send(t, backend, "stale", host.Properties{Group: "g", TTL: time.Second})
		kind.send(t, backend, "fresh", host.Properties{Group: "g", TTL: 3 * time.Second})
		time.Sleep(10 * time.Second)
		checkExpired(t, node, got.all(), "first", "fresh")
	}, feedKind, durableKind, poolKind, consumerKind{"queue", true, host.ConsumeOptions{Credit: 10}})
}

func TestMessageExpiresOnItsWay(t *testing.T) {
	eachKind(t, func(t *testing.T, kind consumerKind) {
		node := bubble.Start(t, server.Config{})
		backend := node.Connect(host.Options{})
		far, router := connectFar(node, 100*time.Millisecond)
		var got record[string]
		kind.consume(t, far, func(m *host.Delivered) { got.add(m.Text()) })
		time.Sleep(2 * time.Second)
		router.Forget()
		kind.send(t, backend, "stale", host.Properties{TTL: 3 * time.Second})
		kind.send(t, backend, "fresh", host.Properties{TTL: time.Hour})
		time.Sleep(10 * time.Second)
		router.Cut()
		time.Sleep(time.Minute)
		checkExpired(t, node, got.all(), "fresh")
	}, feedKind, durableKind, poolKind, queueKind)
}
