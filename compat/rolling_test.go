package compat

import (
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

// TestRollingUpgrade upgrades the three nodes of the release one at a time, while released and current clients use
// queues, topics, rooms and logs. Nothing may be lost, and no member of a room may seem to leave.
func TestRollingUpgrade(t *testing.T) {
	release, current := startWithRelease(t)
	drivers := []*testbed.Driver{current.StartGo(t), current.StartJS(t), release.StartGo(t), release.StartJS(t)}
	cluster := release.StartCluster(t, 3, "--cluster-timeout", "10s", "--room-grace", "2m")
	all := cluster.URLs()
	urls := func() string { // each client begins at the next node
		all = append(all[1:], all[0])
		return strings.Join(all, ",")
	}

	gone := release.StartGo(t).Connect(t, control.Options{URL: urls(), Name: "stored"})
	delivered(t, gone.Call(control.Call{Kind: "publish", To: "queue:///backlog", Body: `{"id":"job"}`}))
	gone.Driver.Kill() // so that only the registry knows the name

	l := load{flows: []flow{
		startRoomFlow(t, drivers, 0, urls), startRoomFlow(t, drivers, 16, urls),
		startTopicFlow(t, urls), startLogFlow(t, urls),
	}}
	for i, producer := range drivers {
		l.flows = append(l.flows, startQueueFlow(t, producer, drivers[len(drivers)-1-i], urls))
	}
	for _, node := range cluster.Nodes {
		l.during(t, func() error {
			if err := node.Stop(syscall.SIGTERM, testbed.Timeout); err != nil {
				return err
			}
			node.Use(current)
			return node.Start()
		})
	}

	newcomer := newOrderedFlow("a new reader of the log")
	go newcomer.readLog(t.Context(), openLog(t, urls()))
	newcomer.expect(t, l.sent)
	consumer := drivers[0].Connect(t, control.Options{URL: urls()})
	consumer.Do("consume", "queue:///backlog")
	consumer.Await(control.Received, "job")
	entry, err := connect(t, urls()).Ask(t.Context(),
		host.Draft{To: "global://registry", Type: "read", Value: map[string]string{"resource": gone.Address}})
	check(t, err)
	if !strings.Contains(entry.Text(), gone.URL) {
		t.Errorf("the registry lost the name of %s: %s", gone.URL, entry.Text())
	}
	t.Logf("%d flows have carried %d messages each", len(l.flows), l.sent)
}

// A load sends on all flows at a steady rate.
type load struct {
	flows []flow
	sent  int
}

// during sends from before a change until after it, and checks all that has been sent so far.
func (l *load) during(t *testing.T, change func() error) {
	t.Helper()
	const margin = 10 // rounds
	round := func() {
		for _, f := range l.flows {
			f.send(l.sent)
		}
		l.sent++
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
		f.expect(t, l.sent)
	}
}

type roomMember struct {
	*testbed.Runtime
	id string
}

// In a roomFlow, a client of each driver broadcasts to the others.
type roomFlow []roomMember

func startRoomFlow(t *testing.T, drivers []*testbed.Driver, directLimit int, urls func() string) (room roomFlow) {
	name := testbed.Unique("room")
	for _, d := range drivers {
		r := d.Connect(t, control.Options{URL: urls(), DirectLimit: directLimit})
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
