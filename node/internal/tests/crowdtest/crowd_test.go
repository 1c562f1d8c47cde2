// Package crowdtest checks, in virtual time, what many subscribers and idle ones cost a node.
package crowdtest

import (
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/frame"
)

func subscribe(t *testing.T, r *host.Runtime, topic string, handle func(text string), o ...host.ConsumeOptions) {
	_, err := r.Topic(topic).Subscribe(t.Context(), func(m *host.Delivered) error {
		handle(m.Text())
		return nil
	}, o...)
	testbed.Check(t, err)
}

// countEvents counts a runtime's events of one type.
func countEvents[E host.Event](t *testing.T, r *host.Runtime, count *atomic.Int64) {
	events := r.Events(t.Context())
	go func() {
		for event := range events {
			if _, ok := event.(E); ok {
				count.Add(1)
			}
		}
	}()
}

func TestTheServicesKeepThousandsOfSessionsAndPeers(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const clients, topics, rounds = frame.MaxHandle + 100, 4, 2
		if n := engine.DefaultNumbers(); clients*(topics+1) <= max(n.Session.Dormant, n.Peerings, n.Lookups) {
			t.Fatal("the crowd fits into a default table")
		}
		node := bubble.Start(t, server.Config{})
		publisher := node.Connect(host.Options{})

		// The first client would be the first to lose its handle, and its departure would then go unnoticed.
		first, router := node.ConnectRouted(host.Options{})
		_, err := first.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error {
			<-t.Context().Done()
			return nil
		})
		testbed.Check(t, err)
		testbed.Check(t, publisher.Queue("jobs").Send(t.Context(), "job"))

		var inOrder, missed atomic.Int64
		for range clients {
			r := node.Connect(host.Options{})
			countEvents[host.Missed](t, r, &missed)
			for topic := range topics {
				next := 0
				subscribe(t, r, fmt.Sprint("news.", topic), func(text string) {
					if text == strconv.Itoa(next) {
						inOrder.Add(1)
					}
					next++
				})
			}
		}
		for round := range rounds {
			for topic := range topics {
				testbed.Check(t, publisher.Topic(fmt.Sprint("news.", topic)).Publish(t.Context(), strconv.Itoa(round)))
			}
			time.Sleep(time.Second)
		}
		if got := inOrder.Load(); got != clients*topics*rounds || missed.Load() > 0 {
			t.Errorf("%d of %d messages arrived in order, with %d losses", got, clients*topics*rounds, missed.Load())
		}

		var takenOver atomic.Bool
		_, err = publisher.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error {
			takenOver.Store(true)
			return nil
		})
		testbed.Check(t, err)
		disconnect(router)
		time.Sleep(7 * time.Second)
		if !takenOver.Load() {
			t.Error("the job stayed with the client that left")
		}
	})
}

// disconnect ends a client's connection, and refuses new ones until the router points at a node again.
func disconnect(router *testbed.Router) {
	router.PointAt("ws://127.0.0.1:1/ws") // nothing listens there on the test's network
	router.Cut()
}
