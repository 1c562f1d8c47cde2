package outagetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

// A world is a run with the parts that can fail.
type world struct {
	*run
	way                          way
	config                       server.Config
	node                         *bubble.Node
	receiverKey                  host.Options
	senderRouter, receiverRouter *testbed.Router
}

// A fault lasts for the given time, and then ends.
type fault func(*world, time.Duration)

func offline(router *testbed.Router, w *world, lasts time.Duration) {
	router.PointAt(unreachable)
	router.Cut()
	time.Sleep(lasts)
	router.PointAt(w.node.URL())
}

var clientFaults = map[string]fault{
	"receiver offline": func(w *world, lasts time.Duration) { offline(w.receiverRouter, w, lasts) },
	"sender offline":   func(w *world, lasts time.Duration) { offline(w.senderRouter, w, lasts) },
	"receiver dies in its handler": func(w *world, lasts time.Duration) {
		w.hangs.Store(true)
		time.Sleep(time.Second)
		w.receiverRouter.PointAt(unreachable)
		w.receiverRouter.Cut()
		time.Sleep(lasts)
		w.hangs.Store(false)
		w.receiver = w.node.Connect(w.receiverKey)
		w.way.open(w.run)
	},
}

func restartNode(w *world, _ time.Duration) {
	w.node.Close()
	w.node = bubble.StartOn(w.t, w.node.Network, w.config)
	// The clients close first, or they would wait for the node.
	w.t.Cleanup(func() { w.sender.Close() })
	w.t.Cleanup(func() { w.receiver.Close() })
}

// Whatever fails, a message arrives, or its sender gets an error, or, in a room or a plain topic, its receiver is told.
// web/test/real/outcomes.test.mjs checks the same for JavaScript.
func TestNothingIsLostUnnoticed(t *testing.T) {
	tier.Integration(t)
	for seed := range tier.EachSeed(1) {
		for _, name := range slices.Sorted(maps.Keys(ways)) {
			if name == "Publish address" {
				continue // reTHINK's addresses promise nothing
			}
			for faultName, f := range clientFaults {
				if faultName == "receiver dies in its handler" && ways[name].endsWithReceiver {
					continue
				}
				t.Run(fmt.Sprint(seed, "/", name, "/", faultName), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { playFault(t, seed, name, f, server.Config{}, time.Hour) })
				})
			}
			t.Run(fmt.Sprint(seed, "/", name, "/node restarts"), func(t *testing.T) {
				t.Parallel()
				playFault(t, seed, name, restartNode, server.Config{DataDir: t.TempDir()}, 0)
			})
		}
	}
}

// playFault sends messages at random moments around a fault, which lasts at most for longest.
func playFault(t *testing.T, seed uint64, name string, f fault, config server.Config, longest time.Duration) {
	const messages, window = 20, 400 * time.Millisecond
	random := rand.New(rand.NewPCG(seed, uint64(len(name))))
	config.Listen = "127.0.0.1:8080"
	w := &world{run: &run{t: t, arrivals: map[string]int{}}, way: ways[name], config: config}
	w.node = bubble.Start(t, config)
	w.receiverKey.Key = testclient.Must(identity.New())
	w.receiver, w.receiverRouter = w.node.ConnectRouted(w.receiverKey)
	w.sender, w.senderRouter = w.node.ConnectRouted(host.Options{})
	w.watchMissed()
	send := w.way.open(w.run)
	w.sendUntilReceived(send, before)

	failures := make([]error, messages)
	var sending sync.WaitGroup
	for i := range failures {
		delay := time.Duration(random.Int64N(int64(window)))
		sending.Go(func() {
			time.Sleep(delay)
			failures[i] = send(strconv.Itoa(i))
		})
	}
	time.Sleep(time.Duration(random.Int64N(int64(window / 2))))
	f(w, longest>>random.IntN(14))
	sending.Wait()

	mayBeTold := name == "Room" || name == "Topic"
	for i, failure := range failures {
		testbed.Eventually(t, fmt.Sprintf("the confirmed message %d arrives or is missed", i), func() bool {
			return failure != nil || w.count(strconv.Itoa(i)) > 0 || mayBeTold && w.wasWarned()
		})
	}
}
