package amqp

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/serial"
)

const (
	// peerTaskCost is the estimated memory of a task, without its message.
	peerTaskCost = 512
	// minPeerBacklog is how many bytes of tasks a connection may have even while memory is short.
	minPeerBacklog = 1 << 20
	// abandonAfter is how long a task may have waited, and still be started for a connection that is gone.
	abandonAfter = time.Second
)

var errAbandoned = fmt.Errorf("%w: the connection ended while the request waited for a peer node", broker.ErrAway)

// peerTasks runs the broker calls that can wait for a peer node: sends, commits, and the start and end of consumers.
// They run in the client's order for each peer, so a peer that hangs delays only what is meant for it.
type peerTasks struct {
	connection *connection
	queues     serial.Queues // by host
}

// add runs a task for some peers on another goroutine, with connection.mu held. The task makes its slow call through
// unlocked. If it is passed an error, it must fail with that error instead. size is the bytes of its message.
func (p *peerTasks) add(hosts []string, size int, task func(refused error)) {
	c := p.connection
	added := time.Now()
	p.queues.AddToAll(hosts, peerTaskCost+size, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		task(p.refusal(added))
		c.mailbox.wake()
	})
}

// refusal returns why a task must not start. Each task can take seconds, so a connection that is gone skips those that
// a peer has held up.
func (p *peerTasks) refusal(added time.Time) error {
	source := p.connection.source
	if time.Since(added) < abandonAfter {
		return source.Denied()
	}
	open := source.KeepOpen()
	if open {
		return nil
	}
	return cmp.Or(source.Cause(), errAbandoned)
}

// unlocked calls wait without connection.mu, which the caller holds.
func (p *peerTasks) unlocked(wait func()) {
	p.connection.mu.Unlock()
	defer p.connection.mu.Lock()
	wait()
}

// awaitRoom pauses the reader while the tasks hold too much of the memory budget. Link credit limits only the number of
// messages, so a sender of large ones would otherwise be refused instead of slowed. The writer goes on meanwhile.
func (p *peerTasks) awaitRoom() {
	if p.queues.Size() <= minPeerBacklog {
		return
	}
	limit := minPeerBacklog
	if b := p.connection.server.Budget; !b.Above(50) {
		limit = max(limit, int(min(b.Limit()/8, math.MaxInt)))
	}
	if p.queues.Size() > limit {
		p.connection.mailbox.wake()
		p.queues.AwaitSize(limit)
	}
}

// finish waits for all tasks, so that none outlives the connection's account. The caller holds connection.mu.
func (p *peerTasks) finish() { p.unlocked(p.queues.AwaitIdle) }
