package wallclock

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// MinStep is the smallest change of the system clock that counts as a step.
	MinStep  = time.Second
	maxSteps = 32
)

// A step is a forward step of the system clock.
type step struct {
	From time.Time     `json:"from"` // no time from before the step is later
	By   time.Duration `json:"by"`
}

// holds reports whether the clock is still on the later side of the step.
func (s step) holds(now time.Time) bool { return now.Sub(s.From) >= s.By/2 }

// history is what a Clock must remember across a restart.
type history struct {
	Steps  []step        `json:"steps,omitempty"`  // oldest first
	Behind time.Duration `json:"behind,omitempty"` // how far the clock went back, unless it has gone forward again
	Last   time.Time     `json:"last"`             // the latest reading
	Rooms  roomTimes     `json:"rooms,omitzero"`
}

// A Source reads the system clock, and how far it has been stepped in total since an arbitrary moment.
type Source func() (now time.Time, stepped time.Duration)

// System is the Source of a real node.
func System() (time.Time, time.Duration) {
	now := time.Now()
	return now, now.Round(0).Sub(epoch.Round(0)) - now.Sub(epoch)
}

// A Clock tells the age of stored times. If in doubt, it reports the lower age. It is safe for concurrent use, and a
// nil Clock corrects nothing.
type Clock struct {
	source Source

	mu      sync.Mutex
	history history
	stepped time.Duration // the Source's total at the last step
	inRun   int           // how many of the latest steps this run has seen
}

// New returns a Clock that knows of no steps yet.
func New(source Source) *Clock {
	now, stepped := source()
	return &Clock{source: source, stepped: stepped, history: history{Last: now.Round(0)}}
}

// Since returns the time that has passed since t, which may have been stored.
func (c *Clock) Since(t time.Time) time.Duration {
	if c == nil || monotonic(t) {
		return time.Since(t)
	}
	now, skipped := c.skippedSince(t)
	return now.Sub(t.Add(skipped))
}

// Expiry corrects the expiry of a stored message. arrival is in Unix nanoseconds, or 0 if it was not stored.
func (c *Clock) Expiry(expires time.Time, arrival int64) time.Time {
	if arrival == 0 {
		return c.UndatedDeadline(expires)
	}
	return c.Deadline(expires, time.Unix(0, arrival))
}

// Deadline corrects a stored deadline that was set at the given time. Later steps do not affect the result.
func (c *Clock) Deadline(deadline, set time.Time) time.Time {
	if c == nil || deadline.IsZero() {
		return deadline
	}
	now, skipped := c.skippedSince(set)
	if set.After(now) { // the clock is behind, and its correction must bring the deadline closer
		return deadline
	}
	return pin(deadline.Add(skipped), now)
}

// UndatedDeadline is Deadline if it is not known when the deadline was set. Only a step that passed it postpones it.
func (c *Clock) UndatedDeadline(deadline time.Time) time.Time {
	if c == nil || deadline.IsZero() {
		return deadline
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.read()
	for _, s := range c.history.Steps {
		if s.holds(now) && deadline.After(s.From) && deadline.Sub(s.From) <= s.By {
			deadline = deadline.Add(s.By)
		}
	}
	return deadline
}

// skippedSince returns the current time, and how much of the time since t the clock has skipped. A time within a step
// is not corrected: it comes from an earlier run, whose clock was right.
func (c *Clock) skippedSince(t time.Time) (now time.Time, skipped time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now = c.read()
	for _, s := range c.history.Steps {
		switch {
		case !s.holds(now):
		case !t.Add(skipped).After(s.From):
			skipped += s.By
		case !t.After(s.From): // several runs began at the same wrong date, and t may belong to any of them
			skipped = max(skipped, s.By)
		}
	}
	return now, skipped
}

// read returns the current time, and records a step since the last call. c.mu must be held.
func (c *Clock) read() time.Time {
	now, stepped := c.source()
	c.history.Last = now.Round(0)
	by := stepped - c.stepped
	if by.Abs() < MinStep {
		return now
	}
	c.stepped = stepped
	if by > 0 {
		c.forward(step{From: c.history.Last.Add(-by), By: by})
		c.inRun = min(c.inRun+1, len(c.history.Steps))
	} else {
		c.back(-by)
	}
	return now
}

func (c *Clock) forward(s step) {
	h := &c.history
	if s.By >= h.Behind/2 {
		h.Behind = 0
	}
	if len(h.Steps) >= maxSteps {
		smallest := slices.MinFunc(h.Steps, func(a, b step) int { return cmp.Compare(a.By, b.By) })
		i := slices.Index(h.Steps, smallest)
		h.Steps = slices.Delete(h.Steps, i, i+1)
	}
	h.Steps = append(h.Steps, s)
}

// back undoes the forward steps of this run, as far as a backward step reaches.
func (c *Clock) back(by time.Duration) {
	h := &c.history
	if by >= recordInterval {
		h.Behind = by
	}
	for ; c.inRun > 0; c.inRun-- {
		latest := &h.Steps[len(h.Steps)-1]
		if latest.By-by >= MinStep {
			latest.By -= by
			return
		}
		by -= latest.By
		h.Steps = h.Steps[:len(h.Steps)-1]
	}
}

// resume continues the history of an earlier run. The time between two runs counts as real, unless the clock was
// behind and has since advanced far enough to have been corrected.
func (c *Clock) resume(earlier history) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.read()
	c.history = earlier
	c.inRun = 0
	switch gap := now.Sub(earlier.Last); {
	case gap < 0:
		c.back(-gap)
	case earlier.Behind > 0 && gap >= max(earlier.Behind/2, 2*recordInterval):
		c.forward(step{From: earlier.Last.Add(recordInterval), By: gap}) // the run may have outlasted its last record
	}
}

// snapshot returns a copy of the history, and the total of this run's steps from an arbitrary origin.
func (c *Clock) snapshot() (h history, stepped time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read()
	h = c.history
	h.Steps = slices.Clone(h.Steps)
	return h, c.stepped
}
