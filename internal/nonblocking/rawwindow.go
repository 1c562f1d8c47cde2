package nonblocking

import (
	"sync/atomic"
	"time"
)

const (
	windowLength = 20 * time.Millisecond
	denseCalls   = 32 // this many calls within half of windowLength open a window
)

// A rawWindow decides when a non-blocking system call may bypass Go's scheduler.
//
// An ordinary system call in an idle process wakes the Go runtime's monitor thread (sysmon), which costs a fifth of the
// CPU time of a small message. A raw call leaves sysmon asleep, but then nothing preempts a goroutine that goes on to
// compute. Sysmon also wakes for the next timer, so raw calls are allowed only while the window's timer is pending.
// Sparse traffic opens no window, because the timer would cost more than it saves.
type rawWindow struct {
	open    atomic.Bool
	timer   *time.Timer
	origin  time.Time
	calls   atomic.Int64 // counts ordinary, non-raw calls
	counted atomic.Int64 // the time, relative to origin, at which calls was last a multiple of denseCalls
}

func newRawWindow() *rawWindow {
	w := &rawWindow{origin: time.Now()}
	w.timer = time.AfterFunc(time.Hour, w.close)
	w.timer.Stop()
	return w
}

// allow reports whether the next call may be raw. The call that opens a window must be an ordinary one, so that sysmon
// wakes and sees the timer.
func (w *rawWindow) allow() bool {
	if w.open.Load() {
		return true
	}
	calls := w.calls.Add(1)
	if calls%denseCalls == 0 {
		now := int64(time.Since(w.origin))
		previous := w.counted.Swap(now)
		if now-previous < int64(windowLength/2) {
			w.open.Store(true)
			w.timer.Reset(windowLength)
		}
	}
	return false
}

// close ends the window. The next call opens a new one if it comes within half of windowLength.
func (w *rawWindow) close() {
	w.counted.Store(int64(time.Since(w.origin)))
	w.calls.Store(denseCalls - 1)
	w.open.Store(false)
}
