package broker

import (
	"math/rand/v2"
	"sync/atomic"

	"github.com/hyroute/hyroute/node/drops"
)

// Losses lets a subscriber find out that its subscription lacks messages. It is safe for concurrent use.
type Losses struct {
	revision atomic.Uint64
	watcher  atomic.Pointer[func()]
}

// LossesOf returns the losses of a consumer's queue, or nil if the consumer does not track them.
func LossesOf(c Consumer) *Losses {
	if tracking, ok := c.(interface{ Losses() *Losses }); ok {
		return tracking.Losses()
	}
	return nil
}

// Losses serves LossesOf.
func (c *consumer) Losses() *Losses { return &c.queue.losses }

// Revision returns a number that is drawn when the queue is created, and again whenever it loses a message. It is 0
// for a queue that was read from the journal and has lost nothing since.
func (l *Losses) Revision() uint64 { return l.revision.Load() }

// OnNext calls lost once, at the next loss, unless a later call replaces it. lost must not block or call the broker.
func (l *Losses) OnNext(lost func()) { l.watcher.Store(&lost) }

func (l *Losses) restored() { l.revision.Store(0) }

// Revise draws a new revision.
func (l *Losses) Revise() {
	l.revision.Store(1 + rand.Uint64N(1<<52)) // JavaScript can represent it
	lost := l.watcher.Swap(nil)
	if lost != nil {
		(*lost)()
	}
}

// record notes a dropped message, unless its sender, its consumer or a permission meant it to be dropped.
func (l *Losses) record(why drops.Reason) {
	switch why {
	case drops.Expired, drops.Replaced, drops.Undeliverable, drops.NotAuthorized:
	default:
		l.Revise()
	}
}
