package workers

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

const (
	// timePerObject is how long one object may take to wake on a busy computer.
	timePerObject = 250 * time.Millisecond
	maxQueueTime  = 2 * time.Minute
	queueReview   = time.Second
	// turnsToReturn is how often an object that has started waits behind the busy ones, until it is back in its rooms.
	turnsToReturn = 2
)

var errNoAnswer = errors.New("the worker has not answered in time")

// A workload counts the objects of a worker that have not handled their latest messages. They may all share one thread,
// on which the answer to a ping or a dial waits behind them.
type workload struct{ busy atomic.Int64 }

// withTimeout returns a context that ends with errNoAnswer after a timeout, and the time that the most objects which
// were busy meanwhile need.
func (w *workload) withTimeout(parent context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	start := time.Now()
	queueTime := w.queueTime()
	var review func()
	review = func() {
		queueTime = max(queueTime, w.queueTime())
		left := timeout + queueTime - time.Since(start)
		if left <= 0 {
			cancel(errNoAnswer)
		} else if ctx.Err() == nil {
			time.AfterFunc(min(left, queueReview), review)
		}
	}
	first := time.AfterFunc(queueReview, review)
	return ctx, func() {
		first.Stop()
		cancel(nil)
	}
}

func (w *workload) queueTime() time.Duration {
	return min(time.Duration(w.busy.Load())*timePerObject, maxQueueTime)
}

// A busyMark is one connection's part of a workload.
type busyMark struct {
	workload *workload
	busy     atomic.Bool
}

func (m *busyMark) set(busy bool) {
	was := m.busy.Swap(busy)
	if busy && !was {
		m.workload.busy.Add(1)
	} else if was && !busy {
		m.workload.busy.Add(-1)
	}
}
