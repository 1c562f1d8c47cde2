package layer

import (
	"context"
	"sync"
	"time"
)

const (
	// flushTimeout is how long a flush may go without progress before it is abandoned.
	flushTimeout = 10 * time.Second
	// maxFailedUploads is the number of failures in a row after which moving bytes are retries, which buy no time.
	maxFailedUploads = 3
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

	leaving, left := WithSlidingTimeout(p.Context(), p, Grace)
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

// Flushes records the progress of a runtime's flushes. They compete for one connection, so the progress of any one
// counts for all. Create it with NewFlushes.
type Flushes struct {
	now func() time.Time

	mu           sync.Mutex
	progressedAt time.Time
	failures     int // of uploads, since something was last delivered
}

// NewFlushes returns the Flushes of a port with this clock.
func NewFlushes(now func() time.Time) *Flushes { return &Flushes{now: now} }

// Progressed restarts the timeout of every flush. A flush calls it when it has delivered something.
func (f *Flushes) Progressed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failures = 0
	f.progressedAt = f.now()
}

// moved records that a part of a slow upload has left. Unlike the socket's progress, that shows with any node.
func (f *Flushes) moved() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failures < maxFailedUploads {
		f.progressedAt = f.now()
	}
}

// failed records that an upload has failed.
func (f *Flushes) failed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failures++
}

// begin returns the start of a new flush, for which earlier failures do not count.
func (f *Flushes) begin() time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failures = 0
	return f.now()
}

// timeLeft returns what is left of the time of a flush that began at start.
func (f *Flushes) timeLeft(p Port, start time.Time) time.Duration {
	f.mu.Lock()
	if f.progressedAt.After(start) {
		start = f.progressedAt
	}
	retrying := f.failures >= maxFailedUploads
	f.mu.Unlock()
	if retrying {
		return start.Add(flushTimeout).Sub(p.Now())
	}
	return TimeLeft(p, start, flushTimeout)
}

// WithFlushTimeout returns a context that ends when neither the port's flushes nor its socket have made progress for
// 10 s.
func WithFlushTimeout(parent context.Context, p Port) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	flushes := p.Flushes()
	start := flushes.begin()
	timeLeft := func() time.Duration { return flushes.timeLeft(p, start) }
	stop := afterTimeLeft(p, flushTimeout, timeLeft, func() { cancel(context.DeadlineExceeded) })
	context.AfterFunc(ctx, stop)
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
