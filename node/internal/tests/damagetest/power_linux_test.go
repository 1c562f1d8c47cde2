package damagetest

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

var cuts = flag.Int("cuts", 0, "how many power cuts a single node gets; a cluster gets half as many")

func TestPowerCutsOfASingleNode(t *testing.T) {
	sweepPower(t, *cuts, func(t *testing.T) []*node { return []*node{newNode(t)} })
}

func TestPowerCutsOfACluster(t *testing.T) { sweepPower(t, *cuts/2, newMembers) }

// sweepPower runs half of the seeds on each file system.
func sweepPower(t *testing.T, count int, newNodes func(*testing.T) []*node) {
	if count == 0 {
		t.Skip("make power runs this")
	}
	t.Parallel()
	for i, fileSystem := range []string{"ext4", "xfs"} {
		end := *firstSeed + (i+1)*count/2
		for first := *firstSeed + i*count/2; first < end; first += seriesLength {
			t.Run(fmt.Sprint(fileSystem, " from ", first), func(t *testing.T) {
				t.Parallel()
				s := newSite(t, fileSystem, newNodes(t))
				for seed := first; seed < min(first+seriesLength, end); seed++ {
					s.cutUnderLoad(seed)
				}
			})
		}
	}
}

// A site is a set of nodes, each with a disk of its own.
type site struct {
	t     *testing.T
	nodes []*node
	disks map[*node]*disk

	serial    atomic.Int64
	mu        sync.Mutex // guards confirmed under load
	confirmed workload
}

func newSite(t *testing.T, fileSystem string, nodes []*node) *site {
	s := &site{t: t, nodes: nodes, disks: map[*node]*disk{}, confirmed: workload{logs: map[string][]string{}}}
	for _, n := range nodes {
		s.disks[n] = newDisk(t, fileSystem, filepath.Dir(n.data))
	}
	startAll(nodes...)
	return s
}

// cutUnderLoad cuts the power of some or all nodes. In a quarter of the seeds, it does so again while they recover.
func (s *site) cutUnderLoad(seed int) {
	random := newRandom(seed)
	random.Shuffle(len(s.nodes), func(i, j int) { s.nodes[i], s.nodes[j] = s.nodes[j], s.nodes[i] })
	victims := s.nodes[:min(1+random.IntN(4), len(s.nodes))]
	stopLoad := s.startLoad(s.nodes[random.IntN(len(s.nodes))])
	pause(random, 2500*time.Millisecond)
	s.cut(victims)
	stopLoad()
	if random.IntN(4) == 0 {
		for _, n := range victims {
			testbed.Check(s.t, n.Launch(s.t.Context()))
		}
		pause(random, time.Duration(len(s.nodes))*300*time.Millisecond)
		s.cut(victims)
	}
	s.t.Logf("seed %d: %d of %d nodes", seed, len(victims), len(s.nodes))
	took := restartInTime(victims...)
	for _, n := range s.nodes {
		eventually(s.t, "all nodes are ready", n.ready)
	}
	s.expectConfirmed(victims[0])
	expectNoAlarm(s.nodes...)
	s.t.Logf("ready after %v, with %d messages and %d logs", took, len(s.confirmed.queued), len(s.confirmed.logs))
}

// pause picks the moment of a cut.
func pause(random *rand.Rand, limit time.Duration) {
	time.Sleep(time.Duration(random.Int64N(int64(limit))))
}

func (s *site) cut(victims []*node) {
	for _, n := range victims {
		s.disks[n].cutPower()
	}
	stopAll(true, victims...)
	for _, n := range victims {
		s.disks[n].remount()
	}
}

// startLoad sends messages that stay, messages that are acknowledged so that the journal is compacted, and large log
// entries that are offloaded.
func (s *site) startLoad(n *node) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var group sync.WaitGroup
	repeat := func(step func(label string)) {
		group.Go(func() {
			for ctx.Err() == nil {
				step(fmt.Sprint("load-", s.serial.Add(1)))
			}
		})
	}
	repeat(func(string) { consume(ctx, n, "churn") })
	for range 4 {
		repeat(func(string) { post(ctx, n, "queues/churn", strings.Repeat(".", 24<<10)) })
		repeat(func(label string) {
			stored := post(ctx, n, "queues/orders", label)
			s.mu.Lock()
			defer s.mu.Unlock()
			if stored {
				s.confirmed.queued = append(s.confirmed.queued, label)
			}
		})
	}
	repeat(func(label string) {
		label += "-large"
		stored := post(ctx, n, "logs/"+label, entryText(label))
		s.mu.Lock()
		defer s.mu.Unlock()
		if stored {
			s.confirmed.logs[label] = []string{label}
		}
	})
	return func() {
		cancel()
		group.Wait()
	}
}

// post reports whether the node has confirmed a request. Unlike call, it tries once.
func post(ctx context.Context, n *node, path, text string) bool {
	request, err := http.NewRequestWithContext(ctx, "POST", "http://"+n.http+"/api/v1/"+path, strings.NewReader(text))
	if err != nil {
		return false
	}
	request.Header.Set("Content-Type", "text/plain")
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, _ = io.Copy(io.Discard, response.Body) // so that the connection is used again
	return response.StatusCode == http.StatusOK
}

// consume discards a queue's messages until ctx or the connection ends.
func consume(ctx context.Context, n *node, queue string) {
	conn, err := net.Dial("tcp", n.stomp)
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	fmt.Fprint(conn, "CONNECT\naccept-version:1.2\nhost:localhost\n\n\x00",
		"SUBSCRIBE\nid:1\ndestination:/queue/"+queue+"\n\n\x00")
	_, _ = io.Copy(io.Discard, conn) // any end will do
}

// expectConfirmed allows further messages, since a cut can come between a write and its confirmation.
func (s *site) expectConfirmed(n *node) {
	w := &s.confirmed
	w.send(n) // marks the end
	var bodies []string
	eventually(s.t, "the queue can be read", func() bool {
		var err error
		bodies, err = w.readQueue(n)
		return err == nil
	})
	slices.Sort(bodies)
	for _, label := range w.queued {
		if _, found := slices.BinarySearch(bodies, label); !found {
			s.t.Fatalf("the confirmed message %s is lost", label)
		}
	}
	w.expectLogs(n, w.rooms())
}
