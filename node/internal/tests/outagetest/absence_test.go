package outagetest

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/server"
)

const unreachable = "ws://127.0.0.1:1/ws" // on the in-memory network

func startConfigured(t *testing.T, settings string) *bubble.Node {
	config := filepath.Join(t.TempDir(), "node.yaml")
	testbed.Check(t, os.WriteFile(config, []byte(settings), 0o600))
	return bubble.Start(t, server.Config{ConfigFile: config})
}

func TestTemporaryQueueLastsThroughAnOutageOrWarns(t *testing.T) {
	for name, c := range map[string]struct {
		offline            time.Duration
		silent, lateStart  bool
		sends, size, wants int
		warns              bool
	}{
		"short":               {offline: 10 * time.Second, sends: 3, wants: 3},
		"two minutes":         {offline: 2 * time.Minute, sends: 3, wants: 3},
		"silent":              {offline: 2 * time.Minute, silent: true, sends: 3, wants: 3},
		"no consumer yet":     {offline: time.Minute, lateStart: true, sends: 3, wants: 3},
		"expired":             {offline: 5 * time.Minute, sends: 3, warns: true},
		"expired before use":  {offline: 5 * time.Minute, lateStart: true, sends: 3, warns: true},
		"beyond cache memory": {offline: time.Minute, sends: 3, size: 100_000, warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := startConfigured(t, "limits: {memory: 2MiB}")
				service := node.Connect(host.Options{})
				me, router := node.ConnectRouted(host.Options{})
				var received, warnings atomic.Int32
				events := me.Events(t.Context())
				go func() {
					for event := range events {
						if _, missed := event.(host.Missed); missed {
							warnings.Add(1)
						}
					}
				}()
				answers, err := me.TemporaryQueue(t.Context())
				testbed.Check(t, err)
				consume := func() {
					_, err := answers.Consume(t.Context(), func(*host.Delivered) error {
						received.Add(1)
						return nil
					})
					testbed.Check(t, err)
				}
				if !c.lateStart {
					consume()
				}

				router.PointAt(unreachable)
				if c.silent {
					router.Forget()
				} else {
					router.Cut()
				}
				time.Sleep(8 * time.Second)
				for range c.sends {
					testbed.Check(t, service.Queue(answers.Address()).Send(t.Context(), strings.Repeat("x", c.size)))
				}
				time.Sleep(c.offline - 8*time.Second)
				router.PointAt(node.URL())
				time.Sleep(40 * time.Second)
				if c.lateStart {
					consume()
				}

				time.Sleep(5 * time.Minute) // the queue is an ordinary one again
				testbed.Check(t, service.Queue(answers.Address()).Send(t.Context(), "later"))
				time.Sleep(time.Second)
				if got := int(received.Load()) - 1; got != c.wants || (warnings.Load() == 1) != c.warns {
					t.Errorf("got %d answers and %d warnings", got, warnings.Load())
				}
				testbed.Check(t, me.Close())
				time.Sleep(time.Second)
				for _, kind := range []budget.Kind{budget.AbsentSubscribers, budget.Addresses, budget.Messages} {
					if left := node.Services().Budget.UsedBy(kind); left != 0 {
						t.Errorf("%d bytes of %v are left", left, kind)
					}
				}
			})
		})
	}
}

// fill subscribes clients until the node refuses one.
func fill(t *testing.T, node *bubble.Node, router *testbed.Router) (admitted int) {
	for ; ; admitted++ {
		me := node.ConnectThrough(router, host.Options{})
		_, err := me.Topic("news").Subscribe(t.Context(), func(*host.Delivered) error { return nil })
		if err != nil {
			return admitted
		}
	}
}

func TestVanishedClientsKeepNoNewOnesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := startConfigured(t, "limits: {memory: 1MiB}")
		router := node.StartRouter()
		first := fill(t, node, router)
		router.PointAt(unreachable)
		router.Cut()
		time.Sleep(12 * time.Second)
		memory := node.Services().Budget
		cached := memory.UsedBy(budget.DepartedClients)
		second := fill(t, node, node.StartRouter())
		time.Sleep(time.Minute) // a session stays while its last packet waits for the client
		synctest.Wait()
		left := memory.UsedBy(budget.DepartedClients)
		if left > cached/10 {
			t.Errorf("their sessions have not made way: %d of %d bytes are left", left, cached)
		}
		t.Logf("admitted %d, and then %d", first, second)
		if second < first*87/100 {
			t.Error("the vanished clients still take the place of new ones")
		}
	})
}
