package host

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/testbed"
)

// For the tests that need a whole node, which imports this package.
var (
	Check              = check
	WantError          = wantError
	TestContext        = testContext
	WantElapsed        = wantElapsed
	WantElapsedWithAck = wantElapsedWithAck
	OnNetwork          = onNetwork
)

func Next[T any](t *testing.T, c <-chan T) T {
	t.Helper()
	return next(t, c)
}

// Prefetched waits until count messages are waiting for the handlers of a runtime's consumers.
func Prefetched(t *testing.T, r *Runtime, count int) {
	testbed.Eventually(t, "the prefetched messages", func() bool { return r.layers.queues.Waiting() >= count })
}

// StartMemoryNode starts a node without queues or rooms, and returns a function that connects a runtime to it.
func StartMemoryNode(t *testing.T) func(*testing.T, Options) *Runtime {
	return startMemoryNode(t).connect
}

// Recheck acts as a notice of the node that its services may have lost state.
func Recheck(r *Runtime) {
	r.inbox.put(task(func(*loop) { r.layers.port.changed(layer.Recheck) }))
}

// StallLoop keeps a runtime's loop busy, so that the inputs which come meanwhile share one step.
func StallLoop(r *Runtime, d time.Duration) {
	r.inbox.put(task(func(*loop) { time.Sleep(d) }))
}

// ReplaceSocket has a runtime reconnect without an outage, as it does when the core asks for a new socket.
func ReplaceSocket(r *Runtime) {
	r.inbox.put(task(func(l *loop) {
		for _, n := range l.transports.nodes {
			n.stub.Connect()
		}
	}))
}
