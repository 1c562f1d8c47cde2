package lag

import (
	"sync"
	"time"
)

// A Source returns how much later a grace period begins for a client that has been missing since a time.
type Source func(since time.Time) time.Duration

// Start returns from when to count the wait for a client that has been missing since a time. It is monotonic in since.
// A nil Source never lags.
func (s Source) Start(since time.Time) time.Time {
	if s == nil {
		return since
	}
	return since.Add(s(since))
}

// A Grace is the time that a client has for its return. It runs only while the node can hear the client.
type Grace struct {
	Since  time.Time // when the client was first missed
	Length time.Duration
	Lag    Source
	// Link, if set, is given the start and Length, and returns them as the client's link requires.
	Link func(start time.Time, length time.Duration) (time.Time, time.Duration)
}

// End returns when the period ends, unless the node lags before then.
func (g Grace) End() time.Time {
	start, length := g.Lag.Start(g.Since), g.Length
	if g.Link != nil {
		start, length = g.Link(start, length)
	}
	return start.Add(length)
}

// Over reports whether the period has ended.
func (g Grace) Over() bool { return !time.Now().Before(g.End()) }

// A Scheduler calls f after a delay, unless stop is called first. It may call f under its owner's lock or in a task
// queue.
type Scheduler func(delay time.Duration, f func()) (stop func() bool)

// A Timer waits for the end of a Grace. It is safe for concurrent use.
type Timer struct {
	grace   Grace
	after   Scheduler
	expired func()

	mu     sync.Mutex
	cancel func() bool // nil once the Timer is stopped
}

// Await has after call expired when the period has ended. It first asks Lag and Link when Length has passed.
func (g Grace) Await(after Scheduler, expired func()) *Timer {
	t := &Timer{grace: g, after: after, expired: expired}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.schedule(g.Since.Add(g.Length))
	return t
}

// Stop ends the wait. If the caller holds the Scheduler's lock or runs in its task queue, expired is not called
// afterwards. A nil Timer is stopped already.
func (t *Timer) Stop() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cancel != nil {
		t.cancel()
		t.cancel = nil
	}
}

// schedule sets the next check. mu is held.
func (t *Timer) schedule(due time.Time) {
	t.cancel = t.after(time.Until(due), func() { t.check(due) })
}

// check trusts the Scheduler that due has come, because a test's clock may drive it.
func (t *Timer) check(due time.Time) {
	if t.stopped() {
		return
	}
	end := t.grace.End()
	if !end.After(due) || !end.After(time.Now()) {
		t.expired()
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.cancel != nil {
		t.schedule(end)
	}
}

func (t *Timer) stopped() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.cancel == nil
}
