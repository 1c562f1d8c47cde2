package crowdtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

const topicLimit = 20

// A subscriber has one subscription, and a link of its own.
type subscriber struct {
	options  host.ConsumeOptions
	router   *testbed.Router
	got      sync.Map // the texts of its messages
	warnings atomic.Int64
	slow     atomic.Bool
}

// After each drawn fault, every subscriber has all messages or was told, and gets the next one. A fault that can lose
// nothing causes no warning.
func TestASubscriberMissesNothingOrIsTold(t *testing.T) {
	tier.Integration(t)
	config := server.Config{Listen: "127.0.0.1:8080", ConfigFile: filepath.Join(t.TempDir(), "node.yaml")}
	yaml := fmt.Sprintf("addressSettings: [{match: news, maxMessages: %d}]", topicLimit)
	testbed.Check(t, os.WriteFile(config.ConfigFile, []byte(yaml), 0o600))
	for seed := range tier.EachSeed(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { runFaults(t, config, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runFaults(t *testing.T, config server.Config, random *rand.Rand) {
	node := bubble.Start(t, config)
	publisher := node.Connect(host.Options{})
	var all []*subscriber
	for _, options := range []host.ConsumeOptions{{}, {Concurrency: 3}, {Durable: "all"}, {Credit: 1}} {
		s := &subscriber{options: options, router: node.StartRouter()}
		r := node.ConnectThrough(s.router, host.Options{})
		countEvents[host.Missed](t, r, &s.warnings)
		subscribe(t, r, "news", func(text string) {
			for s.slow.Load() {
				time.Sleep(time.Second)
			}
			s.got.Store(text, nil)
		}, options)
		all = append(all, s)
	}
	next := 0
	publish := func(count int, pause time.Duration) {
		for range count {
			testbed.Check(t, publisher.Topic("news").Publish(t.Context(), strconv.Itoa(next)))
			next++
			time.Sleep(pause)
		}
	}
	for range 8 {
		first := next
		victim := all[random.IntN(len(all))]
		fault := []string{"none", "cut", "absence", "restart", "slow"}[random.IntN(5)]
		switch fault {
		case "cut":
			victim.router.Cut()
		case "absence":
			disconnect(victim.router)
			publish(random.IntN(topicLimit/2), 10*time.Second)
			victim.router.PointAt(node.URL())
		case "restart":
			node.Close()
			node = bubble.StartOn(t, node.Network, config)
		case "slow":
			victim.slow.Store(true)
			publish(random.IntN(2*topicLimit), 100*time.Millisecond)
			victim.slow.Store(false)
		}
		publish(random.IntN(5), 100*time.Millisecond)
		time.Sleep(30 * time.Second)
		publish(1, time.Second)
		for _, s := range all {
			told := s.warnings.Swap(0) > 0
			mayLose := fault == "restart" || s == victim && (fault == "slow" || fault == "absence" && s.options.Durable == "")
			if told && !mayLose {
				t.Fatalf("%s: %+v got a needless warning", fault, s.options)
			}
			for n := first; n < next; n++ {
				if _, has := s.got.Load(strconv.Itoa(n)); !has && (!told || n == next-1) {
					t.Fatalf("%s: %+v lacks message %d of %d; told: %v", fault, s.options, n, next, told)
				}
			}
		}
	}
}
