package queues

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/message"
)

// lease tracks whether a consumer still owns its prefetched messages. If the consumer is disconnected for too long, the
// node gives those messages to other consumers and starts a new epoch.
type lease struct {
	ask  func(context.Context) (message.DestinationAnswer, error) // sends the consume request
	port layer.Port
	term atomic.Pointer[leaseTerm]

	busy   chan struct{} // a lock that allows one request at a time
	stale  uint64        // the latest epoch that is known to have ended
	length time.Duration // duration of the latest term
}

type leaseTerm struct {
	epoch uint64
	until time.Time
	asked time.Time // when the request was sent
	age   int64     // of the consumer, in ms, when the node answered
}

func newLease(port layer.Port, ask func(context.Context) (message.DestinationAnswer, error)) *lease {
	return &lease{ask: ask, port: port, busy: make(chan struct{}, 1)}
}

func (l *lease) lock() (unlock func()) {
	l.busy <- struct{}{}
	return func() { <-l.busy }
}

func (l *lease) renew(ctx context.Context) error {
	defer l.lock()()
	return l.request(ctx)
}

// request renews the lease. The caller must hold the lock.
func (l *lease) request(ctx context.Context) error {
	if ctx.Err() != nil {
		return layer.WaitError(ctx, l.port)
	}
	sent := l.port.Now()
	answer, err := l.ask(ctx)
	if err == nil {
		l.length = time.Duration(answer.Lease) * time.Millisecond
		l.term.Store(&leaseTerm{epoch: answer.Epoch, until: sent.Add(l.length), asked: sent, age: answer.Age})
	}
	return err
}

// maxDrift is the inverse of the share by which the node's clock is assumed to run faster than this one, at most.
const maxDrift = 2000

// extend applies the lease that came with a delivery.
func (l *lease) extend(head *message.DestinationDelivery) {
	if term := l.term.Load(); head.LeaseEnd != 0 && head.Epoch == term.epoch {
		length := time.Duration(head.LeaseEnd-term.age) * time.Millisecond
		if until := term.asked.Add(length - length/maxDrift); until.After(term.until) {
			l.prolong(term, until)
		}
	}
}

// prolong moves the end of a term, unless another has replaced it.
func (l *lease) prolong(term *leaseTerm, until time.Time) {
	longer := *term
	longer.until = until
	l.term.CompareAndSwap(term, &longer)
}

// valid reports whether the current term has this epoch and has not expired. It checks both the monotonic clock and the
// wall clock, because the monotonic clock stops while the computer sleeps.
func (l *lease) valid(epoch uint64) bool {
	term := l.term.Load()
	now := l.port.Now()
	return term.epoch == epoch && now.Before(term.until) && now.Round(0).Before(term.until)
}

// overdue returns how long ago the current term ended.
func (l *lease) overdue() time.Duration { return l.port.Now().Sub(l.term.Load().until) }

// covers reports whether a delivery of this epoch may be handled. If the lease is not valid for the epoch, covers asks
// the node, and retries until ctx ends.
func (l *lease) covers(ctx context.Context, epoch uint64) bool {
	if l.valid(epoch) {
		return true
	}
	defer l.lock()()
	for confirmed := 0; !l.valid(epoch); {
		// A confirmation that arrives after its term has expired may be stale. Two in a row mean that the round trip
		// takes longer than the lease. The term is then counted from this moment, so that the following messages do not
		// each wait as long.
		if confirmed == 2 {
			l.prolong(l.term.Load(), l.port.Now().Add(l.length))
			break
		}
		if l.stale == epoch {
			return false
		}
		err := l.request(ctx)
		switch e := layer.ErrorOf(err); {
		case err == nil && l.term.Load().epoch == epoch:
			confirmed++
		case err == nil || e.Answer != nil && e.Answer.Status < 500:
			l.stale = epoch
		case !layer.Sleep(ctx, l.port, retryDelay):
			return false
		}
	}
	return true
}
