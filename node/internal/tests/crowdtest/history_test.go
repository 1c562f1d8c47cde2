package crowdtest

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
)

func (c *counter) expect(t *testing.T, messages int64) {
	t.Helper()
	if c.got.Load() != messages || c.warnings.Load() != 0 {
		t.Errorf("got %d of %d, and %d warnings", c.got.Load(), messages, c.warnings.Load())
	}
}

// A copy for each would take twelve times the cache.
func TestAbsentSubscribersShareTheirMessages(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := startWith(t, "limits: {memory: 8MiB}")
		var crowd []*counter
		for range 50 {
			c := newCounter(t, node, "news")
			disconnect(c.router)
			crowd = append(crowd, c)
		}
		publishMany(t, node.Connect(host.Options{}), "news", 1200, 200, 50*time.Millisecond)
		for _, c := range crowd {
			c.router.PointAt(node.URL())
		}
		time.Sleep(time.Minute)
		for _, c := range crowd {
			c.expect(t, 1200)
		}
		if left := node.Services().Budget.UsedBy(budget.AbsentSubscribers); left != 0 {
			t.Errorf("%d bytes stay charged", left)
		}
	})
}

func TestASubscriberThatReturnsToAFullNodeKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := startWith(t, "limits: {memory: 4MiB}")
		memory := node.Services().Budget
		c := newCounter(t, node, "news")
		disconnect(c.router)
		publishMany(t, node.Connect(host.Options{}), "news", 10, 10, time.Second)
		memory.Charge(budget.Subscriptions, 3<<20)
		c.router.PointAt(node.URL())
		time.Sleep(time.Minute)
		c.expect(t, 0)
		memory.Release(budget.Subscriptions, 3<<20)
		time.Sleep(time.Minute)
		c.expect(t, 10)
	})
}

func TestASlowSubscriberRefusesPublishersAgainAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := startWith(t, `addressSettings: [{match: news, maxMessages: 20, whenFull: refuse}]`)
		publisher := node.Connect(host.Options{})
		runtime, router := node.ConnectRouted(host.Options{})
		var arrived atomic.Bool
		subscribe(t, runtime, "news", func(string) {
			arrived.Store(true)
			<-t.Context().Done()
		}, host.ConsumeOptions{Credit: 1})
		disconnect(router)
		publishMany(t, publisher, "news", 10, 10, time.Second)
		router.PointAt(node.URL())
		time.Sleep(40 * time.Second)
		publishMany(t, publisher, "news", 10, 10, 0)
		err := publisher.Topic("news").Publish(t.Context(), "one too many")
		if err == nil || !arrived.Load() {
			t.Errorf("the publish got %v; a message has arrived: %t", err, arrived.Load())
		}
	})
}
