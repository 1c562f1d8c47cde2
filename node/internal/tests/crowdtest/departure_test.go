package crowdtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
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

const nowhere = "ws://127.0.0.1:1/ws"

func TestAJobOfACrashedRunGoesToAnotherWorker(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		key, err := identity.New()
		testbed.Check(t, err)
		var attempts atomic.Int64
		work := func(r *host.Runtime) {
			_, err := r.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error {
				attempts.Add(1)
				<-t.Context().Done()
				return nil
			})
			testbed.Check(t, err)
		}
		first, router := node.ConnectRouted(host.Options{Key: key})
		other := node.Connect(host.Options{})
		work(first)
		testbed.Check(t, other.Queue("jobs").Send(t.Context(), "job"))
		work(other)
		router.Cut()
		time.Sleep(time.Minute)
		if attempts.Load() != 1 {
			t.Fatal("a reconnect of the same run cost it the job")
		}

		router.PointAt(nowhere)
		router.Forget()
		next := node.Connect(host.Options{Key: key})
		testbed.Check(t, next.Topic("status").Publish(t.Context(), "standing by"))
		time.Sleep(5*time.Second + time.Millisecond)
		if attempts.Load() != 2 {
			t.Error("the job stays with the run that crashed")
		}
	})
}

// The node forgets an absent client after a time, or for the sake of visitors. Whenever that client returns, its jobs
// arrive once and in order, its subscription works, and it gets no event about the restarted sessions.
func TestAForgottenClientReturns(t *testing.T) {
	tier.Integration(t)
	var forgotten atomic.Int64
	const usualSeeds = 6
	for seed := range tier.EachSeed(usualSeeds) {
		synctest.Test(t, func(t *testing.T) {
			leaveAndReturn(t, startSmallNode(t), seed, &forgotten)
		})
	}
	if tier.Narrowed(usualSeeds) {
		return
	}
	if forgotten.Load() == 0 {
		t.Error("the node forgot no client")
	}
}

func leaveAndReturn(t *testing.T, node *bubble.Node, seed uint64, forgotten *atomic.Int64) {
	draw := rand.New(rand.NewPCG(seed, 0))
	client, router := node.ConnectRouted(host.Options{})
	var resets atomic.Int64
	countEvents[host.Reset](t, client, &resets)
	countEvents[host.Gap](t, client, &resets)
	var mu sync.Mutex
	var got, want []string
	note := func(text string) {
		mu.Lock()
		defer mu.Unlock()
		got = append(got, text)
	}
	subscribe(t, client, "news", note)
	backend := node.Connect(host.Options{})
	_, err := backend.Queue("jobs").Consume(t.Context(), func(m *host.Delivered) error {
		note(m.Text())
		return nil
	})
	testbed.Check(t, err)
	for round := range 5 {
		job, news := fmt.Sprint("job ", round), fmt.Sprint("news ", round)
		router.PointAt(nowhere)
		router.Cut()
		visit(t, node, 40*draw.IntN(2))
		time.Sleep([]time.Duration{2 * time.Second, 20 * time.Second, 11 * time.Minute}[draw.IntN(3)])
		if node.Services().Budget.UsedBy(budget.DepartedClients) == 0 {
			forgotten.Add(1)
		}
		router.PointAt(node.URL())
		testbed.Check(t, client.Queue("jobs").Send(t.Context(), job))
		time.Sleep(10 * time.Second)
		testbed.Check(t, backend.Topic("news").Publish(t.Context(), news))
		time.Sleep(time.Second)
		want = append(want, job, news)
	}
	mu.Lock()
	defer mu.Unlock()
	if !slices.Equal(got, want) || resets.Load() > 0 {
		t.Errorf("seed %d: %q, with %d resets and gaps", seed, got, resets.Load())
	}
}

func startSmallNode(t *testing.T) *bubble.Node {
	config := filepath.Join(t.TempDir(), "node.yaml")
	testbed.Check(t, os.WriteFile(config, []byte("limits: {memory: 1MiB}"), 0o600))
	return bubble.Start(t, server.Config{ConfigFile: config})
}

func visit(t *testing.T, node *bubble.Node, visitors int) {
	for range visitors {
		visitor := node.Connect(host.Options{})
		testbed.Check(t, visitor.Topic("visits").Publish(t.Context(), ""))
		visitor.Close()
	}
}

func TestATemporaryQueueOutlastsItsClientsSessions(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := startSmallNode(t)
		client, router := node.ConnectRouted(host.Options{})
		queue, err := client.TemporaryQueue(t.Context())
		testbed.Check(t, err)
		testbed.Check(t, queue.Send(t.Context(), "kept"))
		time.Sleep(time.Minute)
		router.PointAt(nowhere)
		router.Cut()
		synctest.Wait()
		visit(t, node, 40)
		time.Sleep(2500 * time.Millisecond)
		router.PointAt(node.URL())
		time.Sleep(20 * time.Second)
		var received atomic.Bool
		_, err = queue.Consume(t.Context(), func(*host.Delivered) error {
			received.Store(true)
			return nil
		})
		testbed.Check(t, err)
		time.Sleep(time.Second)
		if !received.Load() {
			t.Error("the message was lost within the grace period")
		}
	})
}

func TestAFullNodeKeepsWhomItAdmitted(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		backend, router := node.ConnectRouted(host.Options{Key: testclient.Must(identity.New())})
		durable := host.ConsumeOptions{Durable: "mine"}
		consumer, err := backend.Topic("news").Subscribe(t.Context(), func(*host.Delivered) error { return nil }, durable)
		testbed.Check(t, err)
		testbed.Check(t, consumer.Close(t.Context()))
		memory := node.Services().Budget
		memory.SetLimit(32 << 20)
		memory.Charge(budget.Subscriptions, 22<<20)
		memory.Charge(budget.Clients, 2<<20)

		subscribe(t, backend, "news", func(string) {}, durable)
		for range 120 {
			peer := node.Connect(host.Options{Listener: func(*host.Message) {}})
			testbed.Check(t, backend.Send(t.Context(), peer.Address(), "hello"))
		}
		if router.Connections() != 1 {
			t.Error("the node closed the socket of a client with many peers")
		}
	})
}
