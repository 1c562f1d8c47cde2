package outagetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/embedded"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/server"
)

// The history's share of this budget is less than the traffic of these tests.
const smallHistory = "limits: {memory: 16MiB}\n" +
	"addressSettings: [{match: feed, redeliveryDelay: 1h}]"

// An overtaking is a subscriber with messages that later ones overtake, because they are delayed or fail.
type overtaking struct {
	t        *testing.T
	topic    host.Topic
	router   *testbed.Router
	failing  atomic.Bool
	missed   atomic.Int32
	expected map[string]bool // by text: whether it waits

	mu      sync.Mutex
	handled map[string]int
}

func newOvertaking(t *testing.T, backend, me *host.Runtime, router *testbed.Router, selector string) *overtaking {
	o := &overtaking{t: t, topic: backend.Topic("feed"), router: router}
	o.expected, o.handled = map[string]bool{}, map[string]int{}
	o.failing.Store(true)
	events := me.Events(t.Context())
	go func() {
		for event := range events {
			if _, missed := event.(host.Missed); missed {
				o.missed.Add(1)
			}
		}
	}()
	_, err := me.Topic("feed").Subscribe(t.Context(), func(d *host.Delivered) error {
		text := strings.TrimSpace(d.Text())
		if strings.HasPrefix(text, "fails") && o.failing.Load() {
			return errors.New("not yet")
		}
		o.mu.Lock()
		defer o.mu.Unlock()
		o.handled[text]++
		return nil
	}, host.ConsumeOptions{Selector: selector})
	testbed.Check(t, err)
	return o
}

func (o *overtaking) publish(kind string, size int, p host.Properties) {
	text := fmt.Sprint(kind, len(o.expected))
	if kind != "other" {
		o.expected[text] = kind != "plain"
		p.Headers = map[string]string{"mine": "yes"}
	}
	testbed.Check(o.t, o.topic.Publish(o.t.Context(), text+strings.Repeat(" ", size), p))
}

// await waits for the plain messages, or for all, and checks that none came twice.
func (o *overtaking) await(all bool) {
	o.t.Helper()
	testbed.Eventually(o.t, "the messages arrive", func() bool {
		o.mu.Lock()
		defer o.mu.Unlock()
		for text, waits := range o.expected {
			if o.handled[text] > 1 || o.missed.Load() > 0 {
				o.t.Fatalf("%s came %d times, with %d warnings", text, o.handled[text], o.missed.Load())
			}
			if o.handled[text] == 0 && (all || !waits) {
				return false
			}
		}
		return true
	})
}

// returnTo ends an outage, after which the subscriber must download only what it has not handled.
func (o *overtaking) returnTo(url string) {
	o.t.Helper()
	before := o.router.Down.Bytes()
	o.publish("plain", 0, host.Properties{})
	o.router.PointAt(url)
	o.await(false)
	if bytes := o.router.Down.Bytes() - before; bytes > 30_000 {
		o.t.Errorf("the return took %d bytes", bytes)
	}
}

func TestOvertakenMessagesDoNotHoldASubscribersPlaceBack(t *testing.T) {
	for seed := range tier.EachSeed(1) {
		for name, c := range map[string]struct {
			selector        string
			delayed, failed int
		}{
			"a reminder":     {delayed: 1},
			"failed":         {failed: 3},
			"a selector":     {selector: "mine = 'yes'", delayed: 3, failed: 1},
			"many reminders": {delayed: 1100},
		} {
			t.Run(fmt.Sprint(seed, "/", name), func(t *testing.T) {
				if c.delayed > 1000 {
					tier.Integration(t)
				}
				synctest.Test(t, func(t *testing.T) { overtake(t, seed, c.selector, c.delayed, c.failed) })
			})
		}
	}
}

func overtake(t *testing.T, seed uint64, selector string, delayed, failed int) {
	random := rand.New(rand.NewPCG(seed, 0))
	settings := smallHistory
	if delayed > 1000 {
		settings = "limits: {memory: 64MiB}"
	}
	node := startConfigured(t, settings)
	me, router := node.ConnectRouted(host.Options{})
	o := newOvertaking(t, node.Connect(host.Options{}), me, router, selector)
	for range delayed {
		o.publish("delayed", 0, host.Properties{Delay: 10*time.Minute + time.Duration(random.IntN(600))*time.Second})
		o.publish("plain", 0, host.Properties{})
	}
	for range failed {
		o.publish("fails", 0, host.Properties{})
	}
	for range 2 {
		for range 150 {
			o.publish("plain", 40_000, host.Properties{})
			if selector != "" && random.IntN(2) == 0 {
				o.publish("other", 40_000, host.Properties{})
			}
			time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
		}
		o.await(false)
		time.Sleep(12 * time.Second)
		router.PointAt(unreachable)
		router.Cut()
		time.Sleep(time.Duration(9+random.IntN(100)) * time.Second)
		o.returnTo(node.URL())
	}
	o.failing.Store(false)
	time.Sleep(3 * time.Hour)
	o.await(true)
}

func TestOvertakenMessagesFollowASubscriberThroughACluster(t *testing.T) {
	tier.Integration(t)
	config := filepath.Join(t.TempDir(), "node.yaml")
	testbed.Check(t, os.WriteFile(config, []byte("limits: {memory: 64MiB}"), 0o600))
	cluster := embedded.StartCluster(t, 3, server.Config{ClusterTimeout: timeouts.Long, ConfigFile: config})
	owner := cluster.Owner()
	urlOf := func(i int) string { return cluster.Nodes[(owner+i)%3].URL() }
	connect := func(url string) *host.Runtime {
		r := testclient.Must(host.Connect(t.Context(), url, host.Options{NoDirect: true}))
		t.Cleanup(func() { r.Close() })
		return r
	}
	router := testbed.StartRouter(t, urlOf(1))
	o := newOvertaking(t, connect(urlOf(0)), connect(router.URL), router, "")
	for range 5 {
		o.publish("delayed", 0, host.Properties{Delay: 8 * time.Second})
		for range 40 {
			o.publish("plain", 80_000, host.Properties{})
		}
	}
	o.await(false)
	for _, node := range []int{2, 0} {
		router.PointAt(unreachable)
		router.Cut()
		o.returnTo(urlOf(node))
	}
	o.await(true)
}
