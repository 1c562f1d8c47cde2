package host

import (
	"context"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node"
)

const testDomain = "a.example"

// limit is how long a test waits for what must happen.
var limit = timeouts.Scale(20 * time.Second)

func testContext(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*limit) // the race detector slows bulk tests
	t.Cleanup(cancel)
	return ctx
}

// testNode is a real Message Node, as its clients see it.
type testNode struct {
	url     string
	network *memnet.Network // nil: the node is on a real port
}

func startNode(t testing.TB) *testNode {
	t.Helper()
	n, err := node.New(node.Config{Domain: testDomain})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(n)
	t.Cleanup(func() {
		n.Close()
		server.Close()
	})
	return &testNode{url: "ws" + strings.TrimPrefix(server.URL, "http") + "/ws"}
}

// connect makes a runtime at the node, closed when the test ends.
func (n *testNode) connect(t *testing.T, o Options) *Runtime {
	t.Helper()
	o.Domain, o.Loopback = testDomain, true
	if n.network != nil {
		o = onNetwork(n.network, o)
	}
	r, err := Connect(testContext(t), n.url, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

// machines runs a test on both forms of the machine.
func machines(t *testing.T, test func(t *testing.T, o Options)) {
	t.Run("linked", func(t *testing.T) { test(t, Options{}) })
	t.Run("module", func(t *testing.T) { test(t, Options{Module: module(t), ModuleCache: cache}) })
}

// pauseLoop stops the event loop of r, as if its process were suspended.
func pauseLoop(r *Runtime) (resume func()) {
	paused, resumed := make(chan struct{}), make(chan struct{})
	r.inbox.put(task(func(*loop) {
		close(paused)
		<-resumed
	}))
	<-paused
	return sync.OnceFunc(func() { close(resumed) })
}

// ready connects a runtime that uses only the relay, and waits until others can reach it.
func (n *testNode) ready(t *testing.T, o Options) *Runtime {
	t.Helper()
	o.NoDirect = true
	r := n.connect(t, o)
	check(t, r.Ready(testContext(t)))
	return r
}

var check = testbed.Check

// next waits for a value from c.
func next[T any](t *testing.T, c <-chan T) (value T) {
	t.Helper()
	select {
	case value = <-c:
	case <-time.After(limit):
		t.Fatal("timed out")
	}
	return value
}

// wantError checks the code of err, and that its text has all the parts.
func wantError(t *testing.T, err error, want Code, parts ...string) {
	t.Helper()
	if code(err) != want {
		t.Fatalf("got %v, want %s", err, want)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q does not mention %q", err, part)
		}
	}
}

// queued waits until count messages are waiting at an endpoint.
func queued(t *testing.T, e *Endpoint, count int) {
	t.Helper()
	for ctx := testContext(t); ctx.Err() == nil; time.Sleep(time.Millisecond) {
		e.mailbox.mu.Lock()
		n := e.mailbox.count
		e.mailbox.mu.Unlock()
		if n >= count {
			return
		}
	}
	t.Fatalf("%s never had %d waiting messages", e.Address(), count)
}
