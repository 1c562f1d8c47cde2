package layer

import (
	"context"
	"sync"
	"time"
)

// backlogPause is how long a socket that moves a backlog may show no progress. web/src/layers/waiting.ts has the same.
const backlogPause = 2 * time.Second

// TimeLeft returns what is left of a wait that began at start, and is for something that crosses the socket. The wait
// counts from when the socket last moved a backlog, and has two round trips added.
func TimeLeft(p Port, start time.Time, delay time.Duration) time.Duration {
	progress := p.Progress()
	due := start.Add(delay)
	if moving := progress.MovedAt.Add(max(delay, backlogPause)); moving.After(due) {
		due = moving
	}
	return due.Add(2 * progress.RoundTrip).Sub(p.Now())
}

// SlidingTimer is like Port.After, but waits as TimeLeft says.
func SlidingTimer(p Port, delay time.Duration, callback func()) (stop func()) {
	start := p.Now()
	return afterTimeLeft(p, delay, func() time.Duration { return TimeLeft(p, start, delay) }, callback)
}

// SlidingTimerUpTo is like SlidingTimer, but a backlog postpones it no further than limit.
func SlidingTimerUpTo(p Port, delay, limit time.Duration, callback func()) (stop func()) {
	start := p.Now()
	latest := start.Add(limit)
	timeLeft := func() time.Duration { return min(TimeLeft(p, start, delay), latest.Sub(p.Now())) }
	return afterTimeLeft(p, delay, timeLeft, callback)
}

// WithSlidingTimeout returns a context that a SlidingTimer ends, with the cause context.DeadlineExceeded.
func WithSlidingTimeout(parent context.Context, p Port, delay time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	stop := SlidingTimer(p, delay, func() { cancel(context.DeadlineExceeded) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// SlidingSleep waits until a SlidingTimer fires, ctx ends or the runtime stops.
func SlidingSleep(ctx context.Context, p Port, delay time.Duration) {
	ctx, cancel := WithSlidingTimeout(ctx, p, delay)
	defer cancel()
	select {
	case <-ctx.Done():
	case <-p.Context().Done():
	}
}

// afterTimeLeft calls callback after delay, or later, once timeLeft returns no more time.
func afterTimeLeft(p Port, delay time.Duration, timeLeft func() time.Duration, callback func()) (stop func()) {
	var mu sync.Mutex
	var stopTimer func() // nil once stopped
	var check func()
	check = func() {
		left := timeLeft()
		mu.Lock()
		running := stopTimer != nil
		if running && left > 0 {
			stopTimer = p.After(left, check)
		}
		mu.Unlock()
		if running && left <= 0 {
			callback()
		}
	}
	mu.Lock()
	defer mu.Unlock()
	stopTimer = p.After(delay, check)
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if stopTimer != nil {
			stopTimer()
			stopTimer = nil
		}
	}
}
