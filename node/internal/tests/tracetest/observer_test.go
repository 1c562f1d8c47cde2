package tracetest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/hostopts"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

// playSenders plays a generated story, and returns each send's outcome, and at last what the queues and subscribers
// have got. The observers in it never finish a message, and are left out unless observed is true.
func playSenders(t *testing.T, seed uint64, observed bool) (outcomes []string, seen int) {
	const loopback = "127.0.0.1:0"
	random := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	setting := destinations.Setting{
		Match: "#", MaxMessages: 3, WhenFull: pick("refuse", "refuse", "drop"), BothTypes: pick("allow", "refuse"),
	}
	config := &destinations.Config{Settings: []destinations.Setting{setting}}
	config.Auth.JWT = &destinations.JWT{Secret: secret}
	config.Limits.PerUser.Storage = 64 << 10
	node := bubble.Start(t, server.Config{Settings: config, STOMP: loopback})
	browse := destinations.Right{Pattern: "#", Browse: true}
	reader := host.Options{Token: token("reader", allRights, browse)} // the observers share its quota
	login := testclient.Login{Node: node, Dial: node.Network.Dial, Token: token("sender", allRights)}
	ctx := t.Context()
	watcher, subscriber := node.Connect(reader), node.Connect(reader)
	arrivals, released := make(chan struct{}, 1000), make(chan struct{})
	defer close(released)
	stall := func(*host.Delivered) error {
		arrivals <- struct{}{}
		<-released
		return nil
	}
	var received atomic.Int32
	count := func(*host.Delivered) error {
		received.Add(1)
		return nil
	}
	for range 60 {
		name := pick("jobs.a", "jobs.b", "news")
		switch draw := random.IntN(20); {
		case draw < 3:
			pattern := pick(name, "jobs.*")
			if observed {
				must(watcher.Topic(pattern).Subscribe(ctx, stall, observing))
			}
		case draw < 4:
			_, err := subscriber.Topic(name).Subscribe(ctx, count)
			outcomes = append(outcomes, fmt.Sprint("subscribe ", name, ": ", err))
		default:
			m := testclient.Message{
				To:   pick("", "", "/topic/", "/topic/", "/queue/") + name,
				Body: strings.Repeat("x", random.IntN(20_000)), Indirect: random.IntN(4) == 0,
			}
			sender := testclient.Connect(testclient.STOMP, login)
			outcomes = append(outcomes, fmt.Sprint("send ", m.To, ": ", sender.Send(m)))
			sender.Drop()
		}
		// The longer pause lets the node delete unused topics.
		time.Sleep([]time.Duration{time.Second, time.Second, time.Second, time.Minute}[random.IntN(4)])
		synctest.Wait()
	}
	waiting := map[string]int{}
	for _, state := range must(subscriber.Destinations(ctx, "")) {
		if strings.HasPrefix(state.At, "queue:") {
			waiting[state.At] = state.Waiting
		}
	}
	return append(outcomes, fmt.Sprint(waiting, received.Load())), len(arrivals)
}

func TestObserversChangeNothingForSenders(t *testing.T) {
	seen := 0
	for seed := range tier.EachSeed(3) {
		var want, got []string
		synctest.Test(t, func(t *testing.T) { want, _ = playSenders(t, seed, false) })
		synctest.Test(t, func(t *testing.T) {
			var count int
			got, count = playSenders(t, seed, true)
			seen += count
		})
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, outcome %d:\n%s\nand without observers:\n%s", seed, i, got[i], want[i])
			}
		}
	}
	if seen == 0 {
		t.Error("no observer got a message")
	}
}

var observing = host.ConsumeOptions{Internal: hostopts.Access{Observe: true}}

func TestOnlyPlainSubscriptionsObserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		me := bubble.Start(t, server.Config{}).Connect(host.Options{Key: testclient.Must(identity.New())})
		ctx := t.Context()
		ignore := func(*host.Delivered) error { return nil }
		_, queueErr := me.Queue("jobs").Consume(ctx, ignore, observing)
		durable := observing
		durable.Durable = "kept"
		_, durableErr := me.Topic("news").Subscribe(ctx, ignore, durable)
		if queueErr == nil || durableErr == nil {
			t.Error(queueErr, durableErr)
		}
	})
}
