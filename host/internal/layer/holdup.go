package layer

import (
	"sync/atomic"
	"time"
)

// Checks are counted instead of time, so that a suspended process does not blame its handler. The JavaScript client has
// the same values.
const (
	holdUpInterval = 500 * time.Millisecond
	holdUpChecks   = 10
)

// A HoldUpMonitor warns once if one call of a handler keeps messages waiting for seconds. It has a timer only while
// messages wait.
type HoldUpMonitor struct {
	After func(delay time.Duration, callback func()) (stop func())
	// Blocker identifies the call that messages wait for, by a comparable value. It returns nil if they wait for none.
	Blocker func() any
	Warn    func()

	started atomic.Bool // stays true after the warning
}

// Start says that a message waits for a handler. It never blocks, and calls only After.
func (h *HoldUpMonitor) Start() {
	if h.started.Load() {
		return
	}
	already := h.started.Swap(true)
	if !already {
		h.checkLater(nil, 0)
	}
}

func (h *HoldUpMonitor) checkLater(last any, checks int) {
	h.After(holdUpInterval, func() {
		switch blocker := h.Blocker(); {
		case blocker == nil:
			h.started.Store(false)
			if h.Blocker() != nil { // its call of Start came too early
				h.Start()
			}
		case blocker != last:
			h.checkLater(blocker, 1)
		case checks+1 < holdUpChecks:
			h.checkLater(blocker, checks+1)
		default:
			h.Warn()
		}
	})
}

// HeldUp is the warning of a HoldUpMonitor.
type HeldUp struct {
	Subject string // the address, room or topic
	Option  string // an option that helps too; may be empty
}

// Error names the subject and the remedy.
func (e *HeldUp) Error() string {
	text := "a handler of " + e.Subject + " has held up later messages for 5 s; they wait until it has returned. " +
		"Do slow work, or work that needs a later message, in another goroutine"
	if e.Option != "" {
		text += ", or raise " + e.Option
	}
	return text
}
