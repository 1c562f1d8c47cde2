package layer

import (
	"context"
	"sync"
	"time"
)

const (
	// flushTimeout is how long a flush may go without delivering anything before it is abandoned.
	flushTimeout = 10 * time.Second
	// Grace bounds the other waits during a close, including the wait for a disconnected node.
	Grace = time.Second
)

// Close flushes all layers concurrently, and then calls their Leave methods. It returns the errors of Flush, with
// joined errors split into their parts.
func Close(p Port, layers ...Layer) (errs []error) {
	var group sync.WaitGroup
	results := make([]error, len(layers))
	flushing, flushed := flushContext(p)
	for i, l := range layers {
		group.Go(func() { results[i] = l.Flush(flushing) })
	}
	group.Wait()
	flushed()

	leaving, left := context.WithTimeout(p.Context(), Grace)
	defer left()
	for _, l := range layers {
		group.Go(func() { l.Leave(leaving) })
	}
	group.Wait()
	for _, err := range results {
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			errs = append(errs, joined.Unwrap()...)
		} else if err != nil {
			errs = append(errs, err)
		}
	}
	return errs
}

// Flushes holds the timeouts of all flushes in progress in one runtime. The flushes compete for one connection, so
// progress of any one of them restarts every timeout. The zero value is ready to use.
type Flushes struct {
	renewals sync.Map // keys are *func(), each of which restarts one timeout
}

// Progressed restarts the timeout of every flush. A flush calls it when it has delivered something.
func (f *Flushes) Progressed() {
	for renew := range f.renewals.Range {
		(*renew.(*func()))()
	}
}

// WithFlushTimeout returns a context that ends when the port's flushes have made no progress for 10 s.
func WithFlushTimeout(parent context.Context, p Port) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	var mu sync.Mutex
	stop := func() {}
	renew := func() {
		mu.Lock()
		defer mu.Unlock()
		stop()
		if ctx.Err() == nil {
			stop = p.After(flushTimeout, func() { cancel(context.DeadlineExceeded) })
		}
	}
	renew()
	p.Flushes().renewals.Store(&renew, nil)
	context.AfterFunc(ctx, func() {
		p.Flushes().renewals.Delete(&renew)
		renew() // stops the timer
	})
	return ctx, cancel
}

// flushContext is like WithFlushTimeout, but the context also ends when the node has been disconnected for Grace.
func flushContext(p Port) (context.Context, context.CancelFunc) {
	ctx, cancel := WithFlushTimeout(p.Context(), p)
	expire := func() { cancel(context.DeadlineExceeded) }
	var mu sync.Mutex
	var stopAway func()
	follow := func(Change) {
		mu.Lock()
		defer mu.Unlock()
		if connected := p.Node().Connected; !connected && stopAway == nil {
			stopAway = p.After(Grace, expire)
		} else if connected && stopAway != nil {
			stopAway()
			stopAway = nil
		}
	}
	stopWatching := p.Watch(follow)
	follow(Down)
	return ctx, func() {
		stopWatching()
		cancel(nil)
	}
}
