package crowdtest

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/server"
)

func setRoundTrip(router *testbed.Router, delay time.Duration) {
	link := testbed.Shape{Rate: 125_000_000, Delay: delay / 2, Buffer: 16_000_000}
	router.Up.SetShape(link)
	router.Down.SetShape(link)
}

func startWith(t *testing.T, yaml string) *bubble.Node {
	config := filepath.Join(t.TempDir(), "node.yaml")
	testbed.Check(t, os.WriteFile(config, []byte(yaml), 0o600))
	return bubble.Start(t, server.Config{ConfigFile: config})
}

// A counter is a subscriber that counts.
type counter struct {
	runtime       *host.Runtime
	router        *testbed.Router
	got, warnings atomic.Int64
}

func newCounter(t *testing.T, node *bubble.Node, topic string, o ...host.ConsumeOptions) *counter {
	c := new(counter)
	c.runtime, c.router = node.ConnectRouted(host.Options{Key: testclient.Must(identity.New())})
	countEvents[host.Missed](t, c.runtime, &c.warnings)
	subscribe(t, c.runtime, topic, func(string) { c.got.Add(1) }, o...)
	return c
}

func publishMany(t *testing.T, r *host.Runtime, topic string, count, size int, pause time.Duration) {
	for range count {
		testbed.Check(t, r.Topic(topic).Publish(t.Context(), strings.Repeat("x", size)))
		time.Sleep(pause)
	}
}

func TestOnlyCreditLimitsADistantSubscriber(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const rate, seconds = 300, 8
		node := bubble.Start(t, server.Config{})
		keepsUp := map[host.ConsumeOptions]bool{
			{}: true, {Credit: 64}: false, {Credit: 240}: true,
			{Durable: "a"}: true, {Durable: "a", Credit: 64}: false, {Durable: "a", Credit: 240}: true,
		}
		all := map[host.ConsumeOptions]*counter{}
		for options := range keepsUp {
			all[options] = newCounter(t, node, "prices", options)
			setRoundTrip(all[options].router, 400*time.Millisecond)
		}
		publishMany(t, node.Connect(host.Options{}), "prices", rate*seconds, 20, time.Second/rate)
		time.Sleep(600 * time.Millisecond)
		for options, c := range all {
			if got := c.got.Load(); (got == rate*seconds) != keepsUp[options] {
				t.Errorf("%+v has %d of %d", options, got, rate*seconds)
			}
		}
	})
}

func TestAStuckHandlerHoldsUpNoOtherFeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		publisher := node.Connect(host.Options{})
		c := newCounter(t, node, "other")
		subscribe(t, c.runtime, "stuck", func(string) { <-t.Context().Done() }, host.ConsumeOptions{Credit: 1000})
		publishMany(t, publisher, "stuck", 300, 4000, 0)
		publishMany(t, publisher, "other", 5, 4000, 0)
		time.Sleep(time.Second)
		if got := c.got.Load(); got != 5 {
			t.Errorf("got %d of 5", got)
		}
	})
}

func TestAnIdleFeedGetsANewKeyWithItsNextMessage(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		c := newCounter(t, node, "news")
		for _, idle := range []time.Duration{time.Hour - time.Second, 130 * time.Minute} {
			time.Sleep(idle)
			publishMany(t, c.runtime, "news", 20, 10, 100*time.Millisecond)
			if got := c.got.Swap(0); got != 20 {
				t.Errorf("after %v: got %d of 20 at once", idle, got)
			}
		}
	})
}

func TestAbsentSubscribersRefuseNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := startWith(t, `{limits: {memory: 4MiB}, addressSettings: [{match: "#", whenFull: refuse}]}`)
		memory := node.Services().Budget
		publisher := node.Connect(host.Options{})
		busy, quiet := newCounter(t, node, "busy.#"), newCounter(t, node, "quiet")
		disconnect(busy.router)
		disconnect(quiet.router)
		time.Sleep(10 * time.Second)
		for range 50 {
			publishMany(t, publisher, "busy.a", 1, 100_000, time.Second)
			publishMany(t, publisher, "quiet", 1, 10, time.Second)
			held := memory.UsedBy(budget.AbsentSubscribers)
			if others := memory.UsedBy(budget.Messages); held > memory.Limit()/8 || others != 0 {
				t.Fatalf("they hold %d bytes, and %d that others could use", held, others)
			}
		}
		busy.router.PointAt(node.URL())
		quiet.router.PointAt(node.URL())
		time.Sleep(40 * time.Second)
		if busy.warnings.Load() != 1 || quiet.warnings.Load() != 0 || quiet.got.Load() != 50 {
			t.Errorf("warnings: %d and %d; %d of 50 arrived", busy.warnings.Load(), quiet.warnings.Load(), quiet.got.Load())
		}
		if left := memory.UsedBy(budget.AbsentSubscribers) | memory.UsedBy(budget.Messages); left != 0 {
			t.Errorf("%d bytes stay charged", left)
		}
	})
}

func TestASubscriptionEndsWithItsClientOrItsExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := startWith(t, "limits: {subscriptionExpiry: 20m}")
		memory := node.Services().Budget
		expect := func(after time.Duration, held bool) {
			t.Helper()
			time.Sleep(after)
			bytes := memory.UsedBy(budget.AbsentSubscribers) + memory.UsedBy(budget.Subscriptions)
			if (bytes != 0) != held {
				t.Fatalf("%d bytes are charged", bytes)
			}
		}
		newCounter(t, node, "news").runtime.Close()
		expect(time.Millisecond, false)
		c := newCounter(t, node, "news")
		disconnect(c.router)
		publishMany(t, node.Connect(host.Options{}), "news", 19, 10, time.Minute)
		c.router.PointAt(node.URL())
		expect(time.Minute, true)
		if c.got.Load() != 19 || c.warnings.Load() != 0 {
			t.Errorf("got %d of 19, and %d warnings", c.got.Load(), c.warnings.Load())
		}
		disconnect(c.router)
		expect(20*time.Minute+time.Second, false)
	})
}
