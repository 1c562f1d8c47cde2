// Package wallclocktest simulates steps of the system clock, for tests that use testing/synctest.
package wallclocktest

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// New returns a Clock, and a function that advances the bubble's time as a step of that Clock. Timers fire during
// such a step, so stop whatever has them first.
func New() (clock *wallclock.Clock, step func(time.Duration)) {
	var stepped atomic.Int64
	clock = wallclock.New(func() (time.Time, time.Duration) { return time.Now(), time.Duration(stepped.Load()) })
	return clock, func(by time.Duration) {
		time.Sleep(by)
		stepped.Add(int64(by))
	}
}
