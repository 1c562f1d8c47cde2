package compat

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/ports"
)

// A roomMember counts aloud from 0.
type roomMember struct {
	*testbed.Runtime
	id   string
	sent int
}

// TestRollingRooms upgrades the three nodes of a release one at a time, while the Go and JavaScript clients of all
// releases that have rooms talk in the same ones. Nobody may miss a message, get one twice, or seem to leave.
func TestRollingRooms(t *testing.T) { sampleReleases(t, third, testRollingRooms) }

func testRollingRooms(t *testing.T, old, current testbed.Build) {
	cluster := old.NewCluster(t, 3, "--cluster-timeout", "10s", "--room-grace", "2m")
	nodes := cluster.Nodes
	metrics := ports.Reserve(t, len(nodes))
	for i, n := range nodes {
		n.Args = append(n.Args, "--metrics", metrics[i])
	}
	cluster.Start()
	var drivers []*testbed.Driver // the current ones come first
	for _, b := range append([]testbed.Build{current}, releases...) {
		if b.HasRooms() {
			drivers = append(drivers, b.StartGo(t), b.StartJS(t))
		}
	}

	urls := cluster.URLs()
	join := func(name string, directLimit int, drivers []*testbed.Driver) (room []*roomMember) {
		for _, d := range drivers {
			urls = append(urls[1:], urls[0])
			r := d.Connect(t, control.Options{URL: strings.Join(urls, ","), DirectLimit: directLimit})
			room = append(room, &roomMember{Runtime: r, id: r.Do("join", name).To})
		}
		return room
	}
	rooms := [][]*roomMember{join("copied", 0, drivers), join("direct", 16, drivers), join("current", 0, drivers[:2])}
	for i := range nodes {
		talkDuring(t, rooms, func() error {
			if err := nodes[i].Stop(syscall.SIGTERM, testbed.Timeout); err != nil {
				return err
			}
			nodes[i].Use(current)
			return nodes[i].Start()
		})
		// While a node of 0.3.0 runs, one node has all partitions. Otherwise each has some.
		spread := old.Name != third || i == 2
		check(t, nodes[i].Await(t.Context(), "the partitions to be placed", func() bool {
			return !slices.ContainsFunc(metrics[:i+1], func(at string) bool {
				count := gauge(at, "hyroute_room_partitions")
				return (count > 0 && count < 64) != spread
			})
		}))
		if !spread || i == 2 {
			continue
		}
		// Rooms on the upgraded node get members at every node. Their feeds take the socket only at upgraded ones.
		for before := gauge(metrics[i], "hyroute_rooms"); gauge(metrics[i], "hyroute_rooms") <= before; {
			rooms = append(rooms, join(fmt.Sprint("mixed-", len(rooms)), 0, slices.Repeat(drivers[:2], len(nodes))))
		}
		talkDuring(t, rooms, func() error { return nil })
	}

	// Released clients bring a room that has started on any node back to the queue owner.
	late := join("late", 0, drivers[:2])
	talkDuring(t, [][]*roomMember{late}, func() error { return nil })
	for _, m := range join("late", 0, drivers[2:]) {
		if listed := m.AwaitN(control.Members, 1)[0].Members; !slices.Contains(listed, late[0].id) {
			t.Errorf("%s has joined, and finds only %v", m.Driver.Name, listed)
		}
		delivered(t, m.Call(control.Call{Kind: "room", Body: "0", Repeat: 1}))
		m.sent++
		late[1].expectAllOf(t, m)
	}
	talkDuring(t, [][]*roomMember{late}, func() error { return nil })
}

// talkDuring has all members broadcast until change returns, and checks all that they have sent so far.
func talkDuring(t *testing.T, rooms [][]*roomMember, change func() error) {
	t.Helper()
	done := make(chan error, 1)
	go func() { done <- change() }()
	for over := false; !over; time.Sleep(200 * time.Millisecond) { // bounds the load
		over = len(done) > 0
		for _, m := range slices.Concat(rooms...) {
			m.Post(control.Call{Kind: "room", Body: strconv.Itoa(m.sent), Repeat: 1})
			m.sent++
		}
	}
	check(t, <-done)
	for _, room := range rooms {
		for _, m := range room {
			for _, sender := range room {
				if sender != m {
					m.expectAllOf(t, sender)
				}
			}
			if events := m.Events(control.RoomGap, control.Left, control.RoomClosed); len(events) > 0 {
				t.Fatalf("%s got %+v", m.Driver.Name, events)
			}
		}
	}
}

func (m *roomMember) expectAllOf(t *testing.T, sender *roomMember) {
	t.Helper()
	got := m.Find(sender.sent, func(e control.Event) bool { return e.Kind == control.RoomMessage && e.From == sender.id })
	for i := range sender.sent {
		if i >= len(got) || got[i].ID != strconv.Itoa(i) {
			t.Fatalf("%s lacks message %d of %s; it has %+v", m.Driver.Name, i, sender.Driver.Name, got[i:])
		}
	}
}

// gauge returns a node's metric, or -1.
func gauge(address, name string) (value int) {
	response, err := (&http.Client{Timeout: testbed.Timeout}).Get("http://" + address + "/metrics")
	if err != nil {
		return -1
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	_, line, _ := strings.Cut(string(text), "\n"+name+" ")
	if _, err := fmt.Sscan(line, &value); err != nil {
		return -1
	}
	return value
}
