package compat

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
)

// TestRollingUpgrade upgrades the three nodes of the release one at a time, while its clients use queues, topics, rooms
// and logs. Current clients join in at the first upgraded node. Nothing may be lost, and no member may seem to leave.
func TestRollingUpgrade(t *testing.T) {
	release, current := startWithRelease(t)
	released := []*testbed.Driver{release.StartGo(t), release.StartJS(t)}
	drivers := append([]*testbed.Driver{current.StartGo(t), current.StartJS(t)}, released...)
	cluster := release.StartCluster(t, 3, "--cluster-timeout", "10s", "--room-grace", "2m")
	all := cluster.URLs()
	anyNode := func() string { // each client begins at the next node
		all = append(all[1:], all[0])
		return strings.Join(all, ",")
	}
	first := (cluster.Owner() + 1) % len(cluster.Nodes) // so that current clients meet the release's services
	upgraded := cluster.Nodes[first].URL()
	urlFor := func(d *testbed.Driver) string {
		if slices.Contains(released, d) {
			return anyNode()
		}
		return upgraded
	}

	gone := release.StartGo(t).Connect(t, control.Options{URL: anyNode(), Name: "stored"})
	delivered(t, gone.Call(control.Call{Kind: "publish", To: "queue:///backlog", Body: `{"id":"job"}`}))
	gone.Driver.Kill() // so that only the registry knows the name

	var l load
	l.addRoomsAndQueues(t, released, urlFor)
	history := l.add(startScriptFlow(t, release, "log", anyNode))
	l.add(startScriptFlow(t, release, "topic", anyNode))
	for i := range cluster.Nodes {
		node := cluster.Nodes[(first+i)%len(cluster.Nodes)]
		l.during(t, func() error {
			if err := node.Stop(syscall.SIGTERM, testbed.Timeout); err != nil {
				return err
			}
			node.Use(current)
			return node.Start()
		})
		if i == 0 {
			l.addRoomsAndQueues(t, drivers, urlFor)
			l.add(startTopicFlow(t, upgraded))
			l.add(startLogFlow(t, upgraded))
		}
	}

	newcomer := newOrderedFlow("a new reader of the release's log")
	go newcomer.readLog(t.Context(), openLog(t, anyNode(), "released"))
	newcomer.expect(t, history.sent)
	consumer := drivers[0].Connect(t, control.Options{URL: anyNode()})
	consumer.Do("consume", "queue:///backlog")
	consumer.Await(control.Received, "job")
	reader := connect(t, anyNode())
	var err error
	testbed.Eventually(t, "the killed runtime counts as absent", func() bool { // each restart renews its time to return
		time.Sleep(100 * time.Millisecond) // bounds the load
		_, err = reader.Ask(t.Context(),
			host.Draft{To: "global://registry", Type: "read", Value: map[string]string{"resource": gone.Address}})
		return err != nil
	})
	// The entry of an absent runtime comes with the code 408.
	if absent, ok := errors.AsType[*host.Error](err); !ok || absent.Answer == nil {
		t.Errorf("reading the name of an absent runtime: %v", err)
	} else if entry := absent.Answer.Text(); !strings.Contains(entry, gone.URL) {
		t.Errorf("the registry lost the name of %s: %s", gone.URL, entry)
	}
	t.Logf("%d flows have carried up to %d messages each", len(l.flows), history.sent)
}

// A load sends on all flows at a steady rate.
type load struct{ flows []*countedFlow }

type countedFlow struct {
	flow
	sent int
}

func (l *load) add(f flow) *countedFlow {
	counted := &countedFlow{flow: f}
	l.flows = append(l.flows, counted)
	return counted
}

// addRoomsAndQueues gives each driver a member in two rooms, a producer and a consumer.
func (l *load) addRoomsAndQueues(t *testing.T, drivers []*testbed.Driver, urlFor nodeChoice) {
	for _, directLimit := range []int{0, 16} {
		l.add(startRoomFlow(t, drivers, directLimit, urlFor))
	}
	for i, producer := range drivers {
		l.add(startQueueFlow(t, producer, drivers[len(drivers)-1-i], urlFor))
	}
}

// during sends from before a change until after it, and checks all that has been sent so far.
func (l *load) during(t *testing.T, change func() error) {
	t.Helper()
	const margin = 10 // rounds
	round := func() {
		for _, f := range l.flows {
			f.send(f.sent)
			f.sent++
		}
		time.Sleep(100 * time.Millisecond) // bounds the load
	}
	for range margin {
		round()
	}
	done := make(chan error, 1)
	go func() { done <- change() }()
	for len(done) == 0 {
		round()
	}
	check(t, <-done)
	for range margin {
		round()
	}
	for _, f := range l.flows {
		f.expect(t, f.sent)
	}
}

type roomMember struct {
	*testbed.Runtime
	id string
}

// In a roomFlow, a client of each driver broadcasts to the others.
type roomFlow []roomMember

func startRoomFlow(t *testing.T, drivers []*testbed.Driver, directLimit int, urlFor nodeChoice) (room roomFlow) {
	name := testbed.Unique("room")
	for _, d := range drivers {
		r := d.Connect(t, control.Options{URL: urlFor(d), DirectLimit: directLimit})
		room = append(room, roomMember{r, r.Do("join", name).To})
	}
	for _, m := range room {
		m.Find(1, func(e control.Event) bool { return e.Kind == control.Members && len(e.Members) == len(room)-1 })
	}
	return room
}

func (room roomFlow) send(n int) {
	for _, m := range room {
		m.Post(control.Call{Kind: "room", Body: strconv.Itoa(n), Repeat: 1})
	}
}

func (room roomFlow) expect(t *testing.T, count int) {
	t.Helper()
	for i, m := range room {
		for _, sender := range slices.Delete(slices.Clone(room), i, i+1) {
			got := m.Find(count, func(e control.Event) bool { return e.Kind == control.RoomMessage && e.From == sender.id })
			for n := range count {
				if n >= len(got) || got[n].ID != strconv.Itoa(n) {
					t.Fatalf("%s lacks message %d of %s; it has %+v", m.Driver.Name, n, sender.Driver.Name, got[n:])
				}
			}
		}
		if events := m.Events(control.RoomGap, control.Left, control.RoomClosed); len(events) > 0 {
			t.Fatalf("%s got %+v", m.Driver.Name, events)
		}
	}
}
