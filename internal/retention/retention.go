// Package retention lets the endurance test shrink the bounds of caches, so that a few rounds fill them and a few
// seconds empty them. Only bounds on what departed clients and unused names leave behind pass through it.
package retention

import (
	"math"
	"time"
)

var (
	maxAge   time.Duration = math.MaxInt64
	maxCount               = math.MaxInt
)

// Age returns for how long an entry is kept: d, except in the endurance test.
func Age(d time.Duration) time.Duration { return min(d, maxAge) }

// Count returns how many entries are kept: n, except in the endurance test.
func Count(n int) int { return min(n, maxCount) }

// LimitAge caps all ages in this process. It must be called before any node or runtime starts.
func LimitAge(d time.Duration) { maxAge = d }

// LimitCount caps all counts in this process. It must be called before any node or runtime starts.
func LimitCount(n int) { maxCount = n }
