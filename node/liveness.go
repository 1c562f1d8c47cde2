package node

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/internal/lag"
)

// livenessPing is the payload of the ping to a silent client. Marks and the pings between fragments have other lengths.
const livenessPing = "?"

// A liveness concludes that a client is gone when nothing follows a ping.
type liveness struct {
	node   *Node
	unread func() bool // reports whether bytes have arrived that a busy or paused node has not read yet
	dead   func()

	heard atomic.Bool // data arrived since the last tick

	mu      sync.Mutex
	timeout *time.Timer // of the oldest ping that nothing has followed
	stopped bool
}

func newLiveness(n *Node, unread func() bool, dead func()) *liveness {
	return &liveness{node: n, unread: unread, dead: dead}
}

// read notes that data has arrived.
func (l *liveness) read() {
	if !l.heard.Load() {
		l.heard.Store(true)
	}
}

// tick reports whether data has arrived since the last tick.
func (l *liveness) tick() (heard bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	heard = l.heard.Swap(false)
	if heard {
		l.cancelTimeout()
	}
	return heard
}

// pingWritten starts the timeout. Until then the ping has waited behind writes, which have a timeout of their own.
func (l *liveness) pingWritten() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timeout != nil || l.stopped {
		return
	}
	sent := time.Now()
	var timeout *time.Timer
	timeout = time.AfterFunc(l.node.config.Limits.PingLimit, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.timeout == timeout {
			l.expire(sent)
		}
	})
	l.timeout = timeout
}

// expire handles the timeout of a ping. mu is held.
func (l *liveness) expire(sent time.Time) {
	grace := lag.Grace{Since: sent, Length: l.node.config.Limits.PingLimit, Lag: l.node.GraceExtension}
	left := time.Until(grace.End())
	switch {
	case l.unread() || l.heard.Load():
		l.cancelTimeout()
	case left > 0:
		l.timeout.Reset(left)
	default:
		l.dead()
	}
}

// ponged notes the answer to a ping, which does not spare the client the next ping.
func (l *liveness) ponged() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.heard.Store(false)
	l.cancelTimeout()
}

func (l *liveness) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	l.cancelTimeout()
}

// cancelTimeout forgets the pings that were sent. mu is held.
func (l *liveness) cancelTimeout() {
	if l.timeout != nil {
		l.timeout.Stop()
		l.timeout = nil
	}
}
