package compat

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/control"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// A flow is numbered messages from one client to another, none of which may be lost.
type flow interface {
	// send starts to send message n, which counts from 0.
	send(n int)
	// expect waits until the first count messages are confirmed and have arrived.
	expect(t *testing.T, count int)
}

// A nodeChoice returns the URLs for a new client of a driver.
type nodeChoice func(*testbed.Driver) string

// A queueFlow goes from a driver's client through a queue to another's.
type queueFlow struct {
	name               string
	producer, consumer *testbed.Runtime
	calls              []string
}

func startQueueFlow(t *testing.T, from, to *testbed.Driver, urlFor nodeChoice) *queueFlow {
	f := &queueFlow{name: testbed.Unique("queue:///jobs")}
	f.producer = from.Connect(t, control.Options{URL: urlFor(from)})
	f.consumer = to.Connect(t, control.Options{URL: urlFor(to)})
	f.consumer.Do("consume", f.name)
	return f
}

func (f *queueFlow) send(n int) {
	call := control.Call{Kind: "publish", To: f.name, Body: fmt.Sprintf(`{"id":"%d"}`, n)}
	f.calls = append(f.calls, f.producer.Post(call))
}

func (f *queueFlow) expect(t *testing.T, count int) {
	t.Helper()
	awaitDelivered(t, f.producer, f.calls)
	for n := range count {
		f.consumer.Await(control.Received, strconv.Itoa(n))
	}
	seen := map[string]bool{}
	for _, e := range f.consumer.Events(control.Received) {
		if seen[e.ID] && !e.Redelivered {
			t.Errorf("%s got job %s twice, without the mark of a repeat", f.consumer.Driver.Name, e.ID)
		}
		seen[e.ID] = true
	}
}

// An orderedFlow writes one message after the other. They must arrive once and in order.
type orderedFlow struct {
	name    string
	pending chan int

	mu  sync.Mutex
	got []string // the messages, and any error
}

func (f *orderedFlow) add(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.got = append(f.got, text)
}

func (f *orderedFlow) arrived() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.got)
}

func (f *orderedFlow) writeWith(ctx context.Context, write func(text string) error) {
	for {
		select {
		case n := <-f.pending:
			if err := write(strconv.Itoa(n)); err != nil {
				f.add(err.Error())
			}
		case <-ctx.Done():
			return
		}
	}
}

func (f *orderedFlow) send(n int) { f.pending <- n }

func (f *orderedFlow) expect(t *testing.T, count int) {
	t.Helper()
	testbed.Eventually(t, f.name+" has all messages", func() bool { return len(f.arrived()) >= count })
	for n, text := range f.arrived() {
		if text != strconv.Itoa(n) {
			t.Fatalf("%s has %q in place of message %d", f.name, text, n)
		}
	}
}

func newOrderedFlow(name string) *orderedFlow {
	return &orderedFlow{name: name, pending: make(chan int, 10_000)}
}

func connect(t *testing.T, url string) *host.Runtime {
	options := host.Options{Domain: "localhost", NoDirect: true, Key: testclient.Must(identity.New())}
	r, err := host.Connect(t.Context(), url, options)
	check(t, err)
	t.Cleanup(func() { r.Close() })
	check(t, r.Ready(t.Context()))
	return r
}

// startScriptFlow goes through a "topic" or a "log", with the JavaScript client of a build.
func startScriptFlow(t *testing.T, build testbed.Build, kind string, urls func() string) *orderedFlow {
	f := newOrderedFlow("the " + kind + " of " + build.Name)
	script := exec.CommandContext(t.Context(), "node", "rolling-flow.mjs", build.Root, kind, urls(), urls())
	script.Stderr = os.Stderr
	input, err := script.StdinPipe()
	check(t, err)
	output, err := script.StdoutPipe()
	check(t, err)
	check(t, script.Start())
	t.Cleanup(func() { script.Wait() })
	lines := bufio.NewScanner(output)
	if !lines.Scan() {
		t.Fatalf("%s did not start", f.name)
	}
	go func() {
		for lines.Scan() {
			f.add(lines.Text())
		}
	}()
	go f.writeWith(t.Context(), func(text string) error {
		_, err := fmt.Fprintln(input, text)
		return err
	})
	return f
}

// startTopicFlow has a durable subscriber, which may get a message again if it is marked as a repeat.
func startTopicFlow(t *testing.T, url string) *orderedFlow {
	f, ctx := newOrderedFlow("the durable subscription"), t.Context()
	_, err := connect(t, url).Topic("prices").Subscribe(ctx, func(d *host.Delivered) error {
		if !d.Redelivered || !slices.Contains(f.arrived(), d.Text()) {
			f.add(d.Text())
		}
		return nil
	}, host.ConsumeOptions{Durable: "kept"})
	check(t, err)
	topic := connect(t, url).Topic("prices")
	go f.writeWith(ctx, func(text string) error { return topic.Publish(ctx, text) })
	return f
}

// startLogFlow has a reader that follows the stored entries of a room's log.
func startLogFlow(t *testing.T, url string) *orderedFlow {
	f, ctx := newOrderedFlow("the log's follower"), t.Context()
	writer := openLog(t, url, "current")
	go f.readLog(ctx, openLog(t, url, "current"))
	go f.writeWith(ctx, func(text string) error { return writer.Append(ctx, text) })
	return f
}

func openLog(t *testing.T, url, name string) *host.RoomLog {
	room, err := connect(t, url).Join(t.Context(), name, host.JoinOptions{})
	check(t, err)
	log, err := room.OpenLog(t.Context(), host.RoomLogOptions{})
	check(t, err)
	return log
}

func (f *orderedFlow) readLog(ctx context.Context, log *host.RoomLog) {
	for item, err := range log.Read(ctx, host.RoomLogReadOptions{}) {
		switch {
		case err != nil:
			f.add(err.Error())
		case item.Type == host.LogEntry:
			f.add(item.Text())
		case item.Type != host.LogCurrent:
			f.add(string(item.Type))
		}
	}
}
