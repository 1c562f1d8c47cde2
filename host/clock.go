package host

import (
	"time"

	"github.com/hyroute/hyroute/runtime/engine"
)

// coreClock is the core's clock and its only timer. To save resets, a running timer is only ever moved to an earlier
// time; if it fires too early, apply starts it again. The loop owns the clock.
type coreClock struct {
	time  *sleepClock
	slept int64          // the total system sleep at the last call of woke
	start time.Time      // the time that corresponds to first
	first engine.Instant // a stored core's instant can be beyond the 292 years that a time.Duration holds
	timer *time.Timer
	due   engine.Instant // when the core wants to be woken; 0: never
	set   engine.Instant // the instant that the timer was started for; 0: it is not running

	checked  engine.Instant // when socketMoved last looked at the socket
	reported time.Time      // the movement that the core knows of
}

// socketCheckInterval is how often, in ms, the loop looks at the socket's progress. The core's timeouts are far longer.
const socketCheckInterval = 250

func newCoreClock(l *loop) *coreClock {
	c := &coreClock{time: l.runtime.clock}
	inbox := l.runtime.inbox
	c.timer = time.AfterFunc(time.Hour, func() { inbox.put(c) })
	c.timer.Stop()
	return c
}

// begin resets the clock for a new core, so that start is the instant first.
func (c *coreClock) begin(start time.Time, first engine.Instant) {
	c.start = start
	c.first = max(first, 1)
	c.due = 0
	c.set = 0
	c.checked = 0
}

func (c *coreClock) advance(by time.Duration) { c.start = c.start.Add(-by) }

func (c *coreClock) stop() { c.timer.Stop() }

// now returns the core's time in milliseconds. It is at least 1, because the core uses 0 for "no time".
func (c *coreClock) now() engine.Instant {
	return c.first + engine.Instant(max(c.time.now().Sub(c.start), 0)/time.Millisecond)
}

// woke reports whether a system sleep has been detected since the previous call. Reading the clock detects it, so call
// now first.
func (c *coreClock) woke() bool {
	before := c.slept
	c.slept = c.time.slept.Load()
	return c.slept != before
}

// socketMoved returns the event that tells the core of new progress of the socket, or nil.
func (c *coreClock) socketMoved(p *port) engine.Event {
	now := c.now()
	if now < c.checked+socketCheckInterval {
		return nil
	}
	c.checked = now
	movedAt := p.Progress().MovedAt
	if movedAt.Sub(c.reported) < time.Millisecond { // converting between clocks adds a little jitter
		return nil
	}
	c.reported = movedAt
	return &engine.SocketMoved{Ago: milliseconds(max(p.Now().Sub(movedAt), 0))}
}

// wakeAt schedules a TimePassed event for the instant at, or cancels it if at is 0. An instant in the past fires at
// once.
func (c *coreClock) wakeAt(at engine.Instant) {
	c.due = at
	if at != 0 && (c.set == 0 || at < c.set) {
		c.set = at
		due := c.start.Add(milli(max(at, c.first) - c.first))
		c.timer.Reset(min(due.Sub(c.time.now()), sleepPoll))
	}
}

// apply runs on the loop when the timer has fired.
func (c *coreClock) apply(l *loop) {
	c.set = 0
	switch {
	case c.due == 0:
	case c.due > c.now():
		c.wakeAt(c.due)
	default:
		c.due = 0
		l.tell(&engine.TimePassed{})
	}
}
