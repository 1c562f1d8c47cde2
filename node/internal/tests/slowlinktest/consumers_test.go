package slowlinktest

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// A consumerKind is one of the ways in which deliveries travel and are settled.
type consumerKind struct {
	name    string
	queue   bool
	options host.ConsumeOptions
}

var (
	feedKind    = consumerKind{name: "feed"}
	durableKind = consumerKind{name: "durable", options: host.ConsumeOptions{Durable: "d"}}
	poolKind    = consumerKind{name: "concurrent", options: host.ConsumeOptions{Concurrency: 2}}
	queueKind   = consumerKind{name: "queue", queue: true}
)

func eachKind(t *testing.T, test func(*testing.T, consumerKind), kinds ...consumerKind) {
	for _, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, kind) }) })
	}
}

func (k consumerKind) consume(t *testing.T, r *host.Runtime, handle func(*host.Delivered)) {
	consume := r.Topic("news").Subscribe
	if k.queue {
		consume = r.Queue("jobs").Consume
	}
	_, err := consume(context.Background(), func(m *host.Delivered) error {
		handle(m)
		return nil
	}, k.options)
	testbed.Check(t, err)
}

func (k consumerKind) send(t *testing.T, r *host.Runtime, value any, p host.Properties) {
	send := r.Topic("news").Publish
	if k.queue {
		send = r.Queue("jobs").Send
	}
	testbed.Check(t, send(t.Context(), value, p))
}

// connectFar connects a runtime through a fast link with this round trip.
func connectFar(node *bubble.Node, roundTrip time.Duration) (*host.Runtime, *testbed.Router) {
	router := node.StartRouter()
	link := testbed.Shape{Rate: 125_000_000, Delay: roundTrip / 2, Buffer: 16_000_000}
	router.Up.SetShape(link)
	router.Down.SetShape(link)
	return node.ConnectThrough(router, host.Options{Key: testclient.Must(identity.New())}), router
}

// A record collects what handlers have seen.
type record[T any] struct {
	mu    sync.Mutex
	items []T
}

func (r *record[T]) add(item T) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.items = append(r.items, item)
}

func (r *record[T]) all() []T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.items
}
