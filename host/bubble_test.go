package host

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/node"
)

// A memoryNode is a Message Node on an in-memory network, for tests inside synctest.Test. It can be restarted at its
// address, and keeps nothing. Tests that need queues or rooms use package bubble, which imports this package.
type memoryNode struct {
	testNode
	t      *testing.T
	domain string
	listen string
	stop   func()
}

// newMemoryNode returns a node that has an address, but does not run yet.
func newMemoryNode(t *testing.T, network *memnet.Network, domain string) *memoryNode {
	l, err := network.Listen("127.0.0.1:0")
	check(t, err)
	check(t, l.Close())
	n := &memoryNode{t: t, domain: domain, listen: l.Addr().String(), stop: func() {}}
	n.testNode = testNode{url: "ws://" + n.listen + "/ws", network: network}
	t.Cleanup(func() { n.stop() })
	return n
}

func startMemoryNode(t *testing.T) *memoryNode {
	return newMemoryNode(t, new(memnet.Network), testDomain).start()
}

func (n *memoryNode) start() *memoryNode {
	n.t.Helper()
	running, err := node.New(node.Config{Domain: n.domain})
	check(n.t, err)
	l, err := n.network.Listen(n.listen)
	check(n.t, err)
	server := &http.Server{Handler: running}
	go server.Serve(l)
	n.stop = func() {
		running.Close()
		server.Close()
		l.Close() // Serve may not have begun
	}
	return n
}

// onNetwork returns options with which a runtime opens no real socket.
func onNetwork(network *memnet.Network, o Options) Options {
	o.NoDirect = true
	if o.Dial == nil {
		o.Dial = network.Dial
	}
	return o
}

// machinesInBubble is machines inside synctest.Test.
func machinesInBubble(t *testing.T, test func(t *testing.T, o Options)) {
	machines(t, func(t *testing.T, o Options) {
		synctest.Test(t, func(t *testing.T) { test(t, o) })
	})
}

// wantElapsed checks the bubble's time since start.
func wantElapsed(t *testing.T, start time.Time, want time.Duration) {
	t.Helper()
	if got := time.Since(start); got != want {
		t.Errorf("took %v, want %v", got, want)
	}
}

// wantElapsedWithAck is wantElapsed for a wait that includes an acknowledgement, which a session may delay.
func wantElapsedWithAck(t *testing.T, start time.Time, want time.Duration) {
	t.Helper()
	const ackDelay = 20 * time.Millisecond
	if got := time.Since(start); got < want || got > want+ackDelay {
		t.Errorf("took %v, want %v and at most %v more", got, want, ackDelay)
	}
}

// failsAfter checks when and with which code a message with the default deadline fails.
func failsAfter(t *testing.T, after time.Duration, want Code, from *Runtime, to string) {
	t.Helper()
	start := time.Now()
	_, err := from.Post(Draft{To: to}).Wait(testContext(t))
	wantError(t, err, want)
	wantElapsed(t, start, after)
}
