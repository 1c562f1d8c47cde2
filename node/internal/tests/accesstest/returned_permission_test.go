package accesstest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func countMissed(t *testing.T, r *host.Runtime) *atomic.Int32 {
	var count atomic.Int32
	events := r.Events(t.Context())
	go func() {
		for event := range events {
			if _, missed := event.(host.Missed); missed {
				count.Add(1)
			}
		}
	}()
	return &count
}

func discardDelivery(*host.Delivered) error { return nil }

func TestAPermissionLostWhileOfflineReturnsWithMissed(t *testing.T) {
	for _, away := range []time.Duration{time.Second, 20 * time.Second, 5 * time.Minute} {
		for concurrency, kind := range map[int]string{1: "with positions", 2: "parked"} {
			t.Run(fmt.Sprint(kind, " after ", away), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { playReturnedPermission(t, away, concurrency) })
			})
		}
	}
}

func playReturnedPermission(t *testing.T, away time.Duration, concurrency int) {
	settings := &destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: secret}}}
	allow := func(pattern string) {
		rights := []destinations.Right{{Pattern: pattern, Consume: true, CreateAddress: true}}
		settings.Users = []destinations.User{{Name: "ann", Rights: rights}}
	}
	allow("board.#")
	node := bubble.Start(t, server.Config{Settings: settings})
	token := func(context.Context) (string, error) { return tokenOf("ann"), nil }
	me, router := node.ConnectRouted(host.Options{TokenFunc: token})
	missed := countMissed(t, me)
	must(me.Topic("board.#").Subscribe(t.Context(), discardDelivery, host.ConsumeOptions{Concurrency: concurrency}))
	time.Sleep(time.Second)

	router.PointAt("ws://127.0.0.1:1/ws")
	router.Cut()
	time.Sleep(away)
	allow("board.public")
	must(0, node.Reload())
	router.PointAt(node.URL())
	time.Sleep(time.Minute)
	before := missed.Load()
	allow("board.#")
	must(0, node.Reload())
	time.Sleep(time.Minute)
	if got := missed.Load() - before; got != 1 {
		t.Errorf("%d warnings followed the return of the permission", got)
	}
}

func TestAnotherTopicForADurableSubscriptionReportsItsBacklog(t *testing.T) {
	for backlog := range int32(2) {
		synctest.Test(t, func(t *testing.T) {
			me := bubble.Start(t, server.Config{}).Connect(host.Options{Key: must(identity.New())})
			missed, durable := countMissed(t, me), host.ConsumeOptions{Durable: "mine"}
			must(0, must(me.Topic("old").Subscribe(t.Context(), discardDelivery, durable)).Close(t.Context()))
			for range backlog {
				must(0, me.Topic("old").Publish(t.Context(), "dropped"))
			}
			must(me.Topic("new").Subscribe(t.Context(), discardDelivery, durable))
			time.Sleep(time.Minute)
			if missed.Load() != backlog {
				t.Errorf("%d warnings for %d messages", missed.Load(), backlog)
			}
		})
	}
}
