package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"

	"github.com/hyroute/hyroute/internal/sleep"
)

// heartbeatsPerTask is few enough for one time slice. On a busy node, a single goroutine would wait for the processor
// many times in each sweep.
const heartbeatsPerTask = 256

var heartbeat = []byte(`{"id":0,"type":"update","from":"` + sessionURL + `","to":"` + clientURL + `","body":{}}`)

// heartbeats lets the clients of a cluster tell an idle node from a dead one. Browsers do not expose WebSocket pings.
// One sweep writes them all, which costs less than a timer and a writer goroutine for each socket.
type heartbeats struct {
	mu      sync.Mutex
	sockets []*socket
}

// add has a socket get heartbeats until it is gone.
func (h *heartbeats) add(s *socket) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sockets = append(h.sockets, s)
}

// run sweeps once in each period, until ctx ends. A slow sweep does not delay the next.
func (h *heartbeats) run(ctx context.Context, period time.Duration) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for sleep.For(ctx, period) == nil {
		for some := range slices.Chunk(h.current(), heartbeatsPerTask) {
			tasks.Go(func() {
				for _, s := range some {
					s.sendHeartbeat()
				}
			})
		}
	}
}

// current forgets the sockets that are gone, and returns a copy of the others.
func (h *heartbeats) current() []*socket {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sockets = slices.DeleteFunc(h.sockets, (*socket).isGone)
	return slices.Clone(h.sockets)
}

// enableHeartbeats grants a client's request for heartbeats, which are sent only in a cluster.
func (s *socket) enableHeartbeats() {
	if n := s.client.node; n.clustered() && !s.getsHeartbeats {
		s.getsHeartbeats = true
		n.heartbeats.add(s)
	}
}

// sendHeartbeat never blocks on the client.
func (s *socket) sendHeartbeat() {
	claimed := s.tcp.out.CanTry() && s.out.claim()
	s.out.urgent(websocket.MessageText, heartbeat)
	if claimed {
		s.writeInline()
	}
}
