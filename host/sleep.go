package host

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// minSleep is the threshold for detecting system sleep: the wall clock gains more than this on the monotonic clock.
	minSleep = time.Second
	// maxSleep is the most that one jump counts. A clock that moves between 1970 and today a few times would otherwise
	// overflow a time.Duration.
	maxSleep = 365 * 24 * time.Hour
	// sleepPoll is how often a long wait reads the clock, because timers do not advance during system sleep.
	sleepPoll = 2 * time.Second
)

// sleepClock measures durations that include system sleep, which Go's monotonic clock omits on Linux and macOS.
// Setting the wall clock back has no effect on it. It is safe for concurrent use.
type sleepClock struct {
	read   func() time.Time
	origin time.Time
	mu     sync.Mutex   // serializes updates of lead and slept
	lead   atomic.Int64 // the wall clock's lead over the monotonic clock as of the latest jump, in ns
	slept  atomic.Int64
}

func newSleepClock(read func() time.Time) *sleepClock { return &sleepClock{read: read, origin: read()} }

// now returns the monotonic time plus all sleep so far. The result is not the time of day: compare it only with other
// results of now.
func (c *sleepClock) now() time.Time {
	t := c.read()
	if c.jump(t).Abs() > minSleep {
		c.mu.Lock()
		t = c.read() // the first reading may be from before a sleep that another goroutine has counted
		jump := c.jump(t)
		c.slept.Add(int64(min(max(jump, 0), maxSleep)))
		c.lead.Add(int64(jump))
		c.mu.Unlock()
	}
	// The wall reading of t has the jumps too, and Go compares that reading once a time is beyond the year 2157.
	return c.origin.Add(t.Sub(c.origin) + time.Duration(c.slept.Load()))
}

// jump returns how far the wall clock has moved against the monotonic clock since lead was last updated. Round(0)
// strips the monotonic reading from t.
func (c *sleepClock) jump(t time.Time) time.Duration {
	return t.Round(0).Sub(c.origin) - t.Sub(c.origin) - time.Duration(c.lead.Load())
}

// after is time.AfterFunc on this clock.
func (c *sleepClock) after(delay time.Duration, callback func()) (stop func()) {
	var mu sync.Mutex
	var timer *time.Timer // nil once stopped
	due := c.now().Add(delay)
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(min(delay, sleepPoll), func() {
		mu.Lock()
		delay = min(delay-sleepPoll, due.Sub(c.now()))
		fires := timer != nil && delay <= 0
		if timer != nil && !fires {
			timer.Reset(min(delay, sleepPoll))
		}
		mu.Unlock()
		if fires {
			callback()
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if timer != nil {
			timer.Stop()
			timer = nil
		}
	}
}

// withDeadline returns a context that expires, on this clock, at the deadline of ctx or else after fallback.
func (c *sleepClock) withDeadline(ctx context.Context, fallback time.Duration) (context.Context, context.CancelFunc) {
	at, ok := ctx.Deadline()
	if !ok {
		at = time.Now().Add(fallback)
	}
	left := timeUntil(at)
	ctx, release := context.WithDeadline(ctx, at)
	ctx, cancel := context.WithCancelCause(ctx)
	s := &sleepContext{ctx, c, c.now().Add(left), func() { cancel(context.DeadlineExceeded) }}
	stop := c.after(left, s.expire)
	return s, func() {
		stop()
		release()
	}
}

// timeUntil is like time.Until, but subtracts any system sleep since the deadline was set.
func timeUntil(deadline time.Time) time.Duration {
	return min(time.Until(deadline), time.Until(deadline.Round(0)))
}

// sleepContext is a context whose deadline is measured on a sleepClock.
type sleepContext struct {
	context.Context
	clock  *sleepClock
	due    time.Time
	expire func()
}

// Err checks the deadline against the clock, so that callers do not retry between the system's waking and the next
// poll.
func (s *sleepContext) Err() error {
	if !s.clock.now().Before(s.due) {
		s.expire()
	}
	if context.Cause(s.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return s.Context.Err()
}
