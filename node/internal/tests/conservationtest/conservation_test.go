// Package conservationtest checks with a model that a durable node accounts for every confirmed message. In each queue
// or durable subscription that it was routed to, the message is acknowledged, waiting, a dead letter, expired, purged,
// or dropped by a limit that the test configured. The seeds use all four protocols, small limits, a small memory
// budget, absent consumers, restarts and crashes. They also check order, priority, groups, delays and selectors.
// Half of the seeds also have a webhook, whose endpoint fails and stalls. In the other half one message group gets
// stuck at a consumer or webhook, and must not hold up the others. Nor must a subscription that is full.
// Each has a log too, and the node is killed at each stage of moving logs out of the journal and back.
//
// On a small disk that is kept full, they add wills, sessions, retained messages, logs of rooms and idempotency keys.
// The room of deleted logs must come back, on such a disk and under a quota.
//
// The model of jobs runs in virtual time, with deploys, crashing jobs, blocked workers and a failing dependency. So
// does that of busy receivers, with rate limits, full queues, a webhook at its limit, and callers on slow links.
package conservationtest

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

var (
	binary   = flag.String("hyroute", "", "the absolute path of a hyroute command to test in place of this source")
	released = flag.String("released", "", "the absolute path of a release's command, for some members of a cluster")
	patience = flag.Duration("patience", timeouts.Long, "how long a message may be missing before it counts as lost")
	shrink   = flag.Bool("shrink", false, "look for fewer steps with which a seed fails alone")
)

const (
	seedsPerNode = 20 // they run at the same time, and share its budget and its restarts
	lives        = 3  // of each node
	finishAtOnce = 4  // seeds; with more, their consumers alone can use up the smallest budget
	roomyEvery   = 25 // nodes
)

// A mount makes a file system of that size for the rest of a test, and returns its folder.
type mount func(t *testing.T, size int) string

// play runs seeds on one node, and returns them with their results. number decides the budgets, the disk and the
// restarts. disk may be nil.
func play(t *testing.T, first, count int, skip map[int]bool, disk mount) (runs []*run, log string) {
	number := (first - 1) / seedsPerNode
	n, settings := newNode(t, number%roomyEvery == 1 || disk != nil), ""
	for seed := first; seed < first+count; seed++ {
		runs = append(runs, newRun(n, seed, skip))
		settings += runs[len(runs)-1].settings()
	}
	settings += addWebhooks(t, runs, disk != nil)
	random := rand.New(rand.NewPCG(uint64(number), 0))
	p := &pressure{Rand: random, node: n}
	if disk != nil {
		n.disk = (32 + 8*random.IntN(3)) << 20
		n.data, settings = disk(t, n.disk), settings+logins(runs)
	}
	var whole run // only holds the failure of the pressure
	press := func(when bool, part func()) {
		if disk != nil && when {
			whole.try(part)
		}
	}
	onAll := func(do func(*run)) {
		var group sync.WaitGroup
		for _, r := range runs {
			group.Go(func() { do(r) })
		}
		group.Wait()
	}
	finishing := make(chan bool, finishAtOnce)
	for life := range lives {
		memory := fmt.Sprint(2<<random.IntN(4), "MiB")
		if n.roomy {
			memory = "256MiB"
		}
		if err := n.start(memory, settings); err != nil {
			n.Kill()
			t.Fatalf("%v\n%s", err, &n.log)
		}
		press(life == 0, p.storeOld)
		press(life > 0, p.fill)
		onAll(func(r *run) { r.try(func() { r.live(life) }) })
		if life == lives-1 {
			press(true, p.drain)
			onAll(func(r *run) {
				finishing <- true
				r.try(r.finish)
				r.try(r.finishHook)
				r.try(r.finishTenants)
				<-finishing
			})
			press(true, p.resume)
			n.checkLogs(runs)
		}
		if life < lives-1 && random.IntN(3) == 0 {
			if err := n.Stop(syscall.SIGTERM, n.Timeout); err != nil && runtime.GOOS != "windows" {
				t.Errorf("shutdown: %v\n%s", err, &n.log)
			}
		} else if life < lives-1 {
			n.killWhileMovingLogs(runs, number*(lives-1)+life)
		}
		n.Kill()
		onAll((*run).abandon)
	}
	if whole.err != nil {
		t.Errorf("the full disk (repeat: TIER=integration FIRST_SEED=%d SEEDS=%d): %v", first, count, whole.err)
	}
	return runs, n.log.String()
}

// shrunk leaves out each step without which a seed still fails.
func shrunk(t *testing.T, r *run, disk mount) *run {
	skip := map[int]bool{}
	for step := lives*stepsPerLife - 1; step >= 0; step-- {
		fewer := maps.Clone(skip)
		fewer[step] = true
		if again, _ := play(t, r.seed, 1, fewer, disk); again[0].err != nil {
			r, skip = again[0], fewer
		}
	}
	return r
}

func TestConservation(t *testing.T) {
	tier.Integration(t)
	playAll(t, 2*seedsPerNode, nil)
}

// playAll runs the seeds that SEEDS asks for, or else the usual number.
func playAll(t *testing.T, usual int, disk mount) {
	count := tier.Seeds(usual)
	events := []string{"acknowledged", "dead letters", "requeued", "purged", "refused", "waiting"}
	if disk != nil {
		events = []string{"acknowledged", "wills", "sessions", "retained", "log entries", "refused by the disk"}
	}
	if *binary == "" {
		events = append(events, "webhook messages", "webhook repeats")
	}
	if *binary == "" && disk == nil {
		events = append(events, "passed a stuck group", "passed a full subscription")
	}
	var mu sync.Mutex
	total, end := map[string]int{}, tier.FirstSeed()+count
	t.Cleanup(func() {
		t.Log(total)
		if missed := missedStages(total); len(missed) > 0 && count >= 1000 && disk == nil && *binary == "" {
			t.Errorf("no node was killed at these stages of moving a log: %v", missed)
		}
		for _, event := range events {
			if total[event] == 0 && !tier.Narrowed(usual) {
				t.Errorf("no message was counted as %q", event)
			}
		}
	})
	for first := tier.FirstSeed(); first < end; first += seedsPerNode {
		t.Run(fmt.Sprint("from ", first), func(t *testing.T) {
			t.Parallel()
			runs, log := play(t, first, min(seedsPerNode, end-first), nil, disk)
			mu.Lock()
			defer mu.Unlock()
			for _, r := range runs {
				if r.tally["seeds"]++; r.err != nil {
					if *shrink && !t.Failed() {
						r = shrunk(t, r, disk)
					}
					t.Errorf("seed %d (repeat: TIER=integration FIRST_SEED=%d SEEDS=%d): %v",
						r.seed, first, len(runs), r.err)
				}
				for event, n := range r.tally {
					total[event] += n
				}
			}
			if t.Failed() || strings.Contains(log, "DATA RACE") { // a killed node cannot report one by its status
				t.Error("the node's log:\n", log)
			}
		})
	}
}
