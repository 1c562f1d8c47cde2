package spreadtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const (
	clusterSize = 3
	deviceCount = 6
	// The test waits for the histories to expire, so they last only a little longer than its longest outage.
	// Its topics are declared, because the others are deleted only after minutes.
	modelSettings = `
limits: {subscriptionExpiry: 20s}
addresses:
  - {name: news.a, type: multicast}
  - {name: news.b, type: multicast}
  - {name: news.b.deep, type: multicast}
  - {name: other, type: multicast}
  - {name: state, type: multicast}
`
)

func TestSubscribersMissNothingWhileTheOwnerStays(t *testing.T) {
	playSeeds(t, func(w *world) {
		for _, signal := range w.signals() {
			w.disturbDevices(10)
			w.restart(w.otherNode(), signal)
		}
		w.disturbDevices(10)
	})
}

func TestSubscribersAreWarnedOfLossesWhenTheOwnerChanges(t *testing.T) {
	playSeeds(t, func(w *world) {
		w.ownerChanges = true
		for _, signal := range w.signals() {
			w.disturbDevices(6)
			w.restart(w.cluster.Owner(), signal)
		}
		w.disturbDevices(6)
	})
}

func playSeeds(t *testing.T, story func(*world)) {
	tier.Integration(t)
	t.Parallel()
	for seed := range tier.EachSeed(1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newWorld(t, seed)
			before := w.measureMemory()
			w.populate()
			w.awaitOwnNodes()
			story(w)
			w.awaitOwnNodes()
			w.finish()
			w.awaitMemory(before)
		})
	}
}

// A world has node processes, because only those can crash.
type world struct {
	t            *testing.T
	random       *rand.Rand
	cluster      *testbed.Cluster
	nowhere      string // a port at which nothing listens
	source       *client
	publisher    *publisher
	devices      []*device
	ownerChanges bool
}

// A device is a client behind a router, which decides its node.
type device struct {
	*client
	name          string
	router        *testbed.Router
	node          int
	subscriptions []*subscription
}

func newWorld(t *testing.T, seed uint64) *world {
	config := filepath.Join(t.TempDir(), "node.yaml")
	testbed.Check(t, os.WriteFile(config, []byte(modelSettings), 0o600))
	cluster := testbed.Current().StartCluster(t, clusterSize, "--config", config, "--metrics", testbed.AnyPort)
	cluster.AwaitCopies()
	return &world{t: t, random: rand.New(rand.NewPCG(seed, 0)), cluster: cluster, nowhere: ports.Reserve(t, 1)[0]}
}

func (w *world) logf(format string, args ...any) {
	w.t.Helper()
	w.t.Logf("%s, message %d: %s", time.Now().Format("05.000"), w.publisher.finished(), fmt.Sprintf(format, args...))
}

func (w *world) populate() {
	w.source = connect(w.t, strings.Join(w.cluster.URLs(), ","), host.Options{})
	w.publisher = startPublisher(w.t, w.source.Runtime)
	w.publisher.awaitMore(2 * len(topics))
	for i := range deviceCount {
		d := &device{name: fmt.Sprint("device ", i), node: i % clusterSize}
		d.router = testbed.StartRouter(w.t, w.cluster.Nodes[d.node].URL())
		d.client = connect(w.t, d.router.URL, host.Options{})
		for _, f := range []filter{filters[i], filters[(i+deviceCount)%len(filters)]} {
			d.subscriptions = append(d.subscriptions, subscribe(w.t, d.client, f, w.publisher))
		}
		w.devices = append(w.devices, d)
	}
	w.awaitDevices()
	for _, d := range w.devices {
		for _, s := range d.subscriptions {
			if first := s.received()[0]; first.retained != (s.name == retainedTopic) {
				w.t.Errorf("%s, %s: the first message is %+v", d.name, s.name, first)
			}
		}
	}
}

func (w *world) signals() []syscall.Signal {
	signals := []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}
	w.random.Shuffle(len(signals), func(i, j int) { signals[i], signals[j] = signals[j], signals[i] })
	return signals
}

func (w *world) nodeBeside(node int) int {
	return (node + 1 + w.random.IntN(clusterSize-1)) % clusterSize
}

func (w *world) otherNode() int { return w.nodeBeside(w.cluster.Owner()) }

func (w *world) point(d *device, node int) {
	d.node = node
	d.router.PointAt(w.cluster.Nodes[node].URL())
}

// disturbDevices often strikes a device that has not recovered from the previous step.
func (w *world) disturbDevices(steps int) {
	for range steps {
		w.disturb(w.devices[w.random.IntN(len(w.devices))])
		w.publisher.awaitMore(w.random.IntN(20))
	}
	w.awaitDevices()
}

func (w *world) disturb(d *device) {
	switch w.random.IntN(8) {
	case 0:
		w.logf("%s is cut off", d.name)
		d.router.Cut()
	case 1:
		w.logf("%s is offline for a while", d.name)
		d.router.PointAt(w.nowhere)
		d.router.Cut()
		w.publisher.awaitMore(40)
		w.point(d, w.random.IntN(clusterSize))
	case 2:
		w.awaitDevice(d) // a forgotten handshake would take its whole timeout
		w.point(d, w.nodeBeside(d.node))
		w.logf("%s moves to node %d, and its old node is not told", d.name, d.node)
		d.router.Forget()
	case 3:
		w.resubscribe(d, w.random.IntN(len(d.subscriptions)))
	case 4:
		w.logf("%s visits another node, and returns", d.name)
		home := d.node
		w.move(d, w.nodeBeside(home))
		w.awaitDevice(d)
		w.move(d, home)
	default:
		w.move(d, w.nodeBeside(d.node))
	}
}

func (w *world) move(d *device, node int) {
	w.logf("%s moves to node %d", d.name, node)
	w.point(d, node)
	d.router.Cut()
}

func (w *world) resubscribe(d *device, i int) {
	s := d.subscriptions[i]
	w.logf("%s subscribes to %s anew", d.name, s.name)
	w.awaitDevice(d)
	w.judge(d, s)
	testbed.Check(w.t, s.consumer.Close(w.t.Context()))
	d.subscriptions[i] = subscribe(w.t, d.client, s.filter, w.publisher)
}

// restart ends a node that has devices. One waits for it, and the others move on.
func (w *world) restart(node int, signal syscall.Signal) {
	leaving, waiting := w.devices[0], w.devices[1]
	w.move(leaving, node)
	w.move(waiting, node)
	w.cluster.AwaitCopies()
	w.awaitDevices()
	for _, d := range w.devices {
		if d.node == node && d != waiting {
			w.point(d, w.nodeBeside(node))
		}
	}
	w.logf("node %d is %v, and node %d is the owner", node, signal, w.cluster.Owner())
	if signal == syscall.SIGKILL {
		w.cluster.Kill(node)
	} else {
		testbed.Check(w.t, w.cluster.Nodes[node].Stop(signal, timeouts.Long))
	}
	w.awaitDevice(leaving)
	w.logf("node %d starts", node)
	w.cluster.Start()
	w.awaitDevices()
}

// awaitDevice waits until each subscription has a message that is yet to be published.
func (w *world) awaitDevice(d *device) {
	w.t.Helper()
	next := w.publisher.finished() + 1
	for _, s := range d.subscriptions {
		what := fmt.Sprintf("%s has message %d of %s", d.name, next, s.name)
		testbed.Eventually(w.t, what, func() bool { return s.hasReached(next) })
	}
}

func (w *world) awaitDevices() {
	w.t.Helper()
	for _, d := range w.devices {
		w.awaitDevice(d)
	}
}

// awaitOwnNodes waits until each node has the consumers of its own devices, and no others.
func (w *world) awaitOwnNodes() {
	w.t.Helper()
	w.awaitDevices()
	want := make([]int, clusterSize)
	for _, d := range w.devices {
		want[d.node] += len(d.subscriptions)
	}
	w.awaitMetrics(func(node int, metrics map[string]int) (wrong []string) {
		if got := metrics["hyroute_consumers"]; got != want[node] {
			wrong = append(wrong, fmt.Sprintf("node %d has %d consumers, want %d", node, got, want[node]))
		}
		return wrong
	})
}

// awaitMetrics polls seldom, because metrics cost a node much time.
func (w *world) awaitMetrics(check func(node int, metrics map[string]int) (wrong []string)) {
	w.t.Helper()
	for deadline := time.Now().Add(timeouts.Long); ; time.Sleep(200 * time.Millisecond) {
		var wrong []string
		for i, n := range w.cluster.Nodes {
			wrong = append(wrong, check(i, testbed.Metrics(n.MetricsURL()))...)
		}
		if len(wrong) == 0 {
			return
		}
		if time.Now().After(deadline) {
			w.t.Fatal(strings.Join(wrong, "\n"))
		}
	}
}

func (w *world) judge(d *device, s *subscription) {
	w.t.Helper()
	gaps, faults := s.judge(w.publisher, w.ownerChanges)
	if w.ownerChanges && len(faults) == 0 {
		what := fmt.Sprintf("%s is warned of its gaps in %s: %v", d.name, s.name, gaps)
		testbed.Eventually(w.t, what, func() bool { return s.warnings() >= len(gaps) })
	} else if len(gaps)+len(faults)+s.warnings() > 0 {
		w.t.Errorf("%s, %s: gaps %v, faults %v, %d warnings", d.name, s.name, gaps, faults, s.warnings())
	}
}

func (w *world) finish() {
	w.logf("all close")
	w.publisher.stop()
	for _, d := range w.devices {
		for _, s := range d.subscriptions {
			last := s.lastBefore(w.publisher.finished(), w.publisher)
			what := fmt.Sprintf("%s has the last message of %s", d.name, s.name)
			testbed.Eventually(w.t, what, func() bool { return s.hasReached(last) })
			w.judge(d, s)
		}
		testbed.Check(w.t, d.Close())
	}
	testbed.Check(w.t, w.source.Topic(retainedTopic).Publish(w.t.Context(), "", host.Properties{Retain: true}))
	testbed.Check(w.t, w.source.Close())
}
