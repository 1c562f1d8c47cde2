package damagetest

import (
	"bufio"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
)

const (
	entryStart = "<entry "
	labelEnd   = ">"

	firstLogs = 240
	// Every third of the first logs is large, so that the closed logs fill more than one file of 4 MiB.
	largeEntry = 64 << 10
)

// entryText makes the text of a log's entry from its label.
func entryText(label string) string {
	size := 40
	if strings.HasSuffix(label, "large") {
		size = largeEntry
	}
	return entryStart + label + labelEnd + strings.Repeat(".", size)
}

// A workload is all that the nodes have confirmed.
type workload struct {
	logs   map[string][]string // the labels of each room's entries
	queued []string
	serial int
}

func (w *workload) clone() *workload {
	copied := &workload{logs: map[string][]string{}, queued: slices.Clone(w.queued), serial: w.serial}
	for room, labels := range w.logs {
		copied.logs[room] = slices.Clone(labels)
	}
	return copied
}

func (w *workload) rooms() []string { return slices.Sorted(maps.Keys(w.logs)) }

func (w *workload) nextLabel() string {
	w.serial++
	return fmt.Sprint("number-", w.serial)
}

// fill stores the first logs and messages, and waits until many logs are closed.
func fill(nodes ...*node) *workload {
	n := nodes[0]
	w := &workload{logs: map[string][]string{}}
	w.send(n)
	for i := range firstLogs {
		label := w.nextLabel()
		if i%3 == 0 {
			label += "-large"
		}
		w.append(n, fmt.Sprint("room", i), label)
	}
	eventually(n.t, "logs are offloaded", func() bool {
		return slices.ContainsFunc(nodes, func(n *node) bool { return n.metric("room_logs_offloaded") >= firstLogs/3 })
	})
	return w
}

func (w *workload) addLargeLog(n *node) {
	label := w.nextLabel() + "-large"
	w.append(n, "room-"+label, label)
}

func (w *workload) append(n *node, room, label string) {
	n.t.Helper()
	if a := n.call("POST", "logs/"+room, entryText(label), label); a.status != http.StatusOK {
		n.t.Fatalf("append to %s: %+v", room, a)
	}
	w.logs[room] = append(w.logs[room], label)
}

func (w *workload) send(n *node) {
	n.t.Helper()
	label := w.nextLabel()
	if a := n.call("POST", "queues/orders", label, label); a.status != http.StatusOK {
		n.t.Fatalf("send: %+v", a)
	}
	w.queued = append(w.queued, label)
}

func (w *workload) delete(n *node, room string) {
	n.t.Helper()
	if a := n.call("DELETE", "logs/"+room, "", ""); a.status != http.StatusOK {
		n.t.Fatalf("delete %s: %+v", room, a)
	}
	delete(w.logs, room)
}

// work sends messages, and creates, extends and deletes logs.
func (w *workload) work(n *node, random *rand.Rand, steps int) {
	n.t.Helper()
	for range steps {
		rooms := w.rooms()
		switch step := random.IntN(6); {
		case step == 0 && len(rooms) > 0:
			w.delete(n, rooms[random.IntN(len(rooms))])
		case step == 1 && len(rooms) > 0:
			w.append(n, rooms[random.IntN(len(rooms))], w.nextLabel())
		case step == 2:
			label := w.nextLabel()
			w.append(n, "room-"+label, label)
		default:
			w.send(n)
		}
	}
}

// readLogs fails the test on a wrong answer, and returns the rooms whose logs the node reports as damaged.
func (w *workload) readLogs(n *node, rooms []string) (damaged []string) {
	n.t.Helper()
	for _, room := range rooms {
		a := n.call("GET", "logs/"+room, "", "")
		if a.Reason == "log-damaged" {
			damaged = append(damaged, room)
			continue
		}
		right := slices.EqualFunc(a.Items, w.logs[room], func(item struct{ Text string }, label string) bool {
			return item.Text == entryText(label)
		})
		if !right {
			n.t.Fatalf("%s should have %q, and has %.40v", room, w.logs[room], a)
		}
	}
	return damaged
}

func (w *workload) expectLogs(n *node, rooms []string) {
	n.t.Helper()
	if damaged := w.readLogs(n, rooms); len(damaged) > 0 {
		n.t.Fatalf("%d logs are reported as damaged: %.10q", len(damaged), damaged)
	}
}

// expectQueue browses the queue, which must have exactly the confirmed messages.
func (w *workload) expectQueue(n *node) {
	n.t.Helper()
	w.send(n) // marks the end
	var bodies []string
	eventually(n.t, "the queue can be read", func() bool {
		var err error
		bodies, err = w.readQueue(n)
		return err == nil
	})
	if !slices.Equal(bodies, w.queued) {
		n.t.Fatalf("the queue should have %q, and has %q", w.queued, bodies)
	}
}

func (w *workload) readQueue(n *node) (bodies []string, err error) {
	conn, err := net.Dial("tcp", n.stomp)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	testbed.Check(n.t, conn.SetDeadline(time.Now().Add(client.Timeout)))
	fmt.Fprint(conn, "CONNECT\naccept-version:1.2\nhost:localhost\n\n\x00",
		"SUBSCRIBE\nid:1\ndestination:/queue/orders\nbrowser:true\n\n\x00")
	end := w.queued[len(w.queued)-1]
	for in := bufio.NewReader(conn); len(bodies) == 0 || bodies[len(bodies)-1] != end; {
		frame, err := in.ReadString(0)
		if err != nil {
			return nil, err
		}
		head, body, _ := strings.Cut(strings.TrimSuffix(frame, "\x00"), "\n\n")
		if strings.HasPrefix(strings.TrimSpace(head), "MESSAGE") {
			bodies = append(bodies, body)
		}
	}
	return bodies, nil
}

// A tally counts the outcomes of a sweep.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) add(outcome string, count int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = map[string]int{}
	}
	t.counts[outcome] += count
}

func (t *tally) String() string {
	var text strings.Builder
	for _, outcome := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Fprintf(&text, "\n%5d  %s", t.counts[outcome], outcome)
	}
	return text.String()
}
