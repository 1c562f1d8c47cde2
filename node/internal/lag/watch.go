package lag

import (
	"sync"
	"time"
)

const (
	// Interval is the pause between two calls of Watch.Mark.
	Interval = time.Second
	// tolerance is how late a mark may be without counting as an outage.
	tolerance = 500 * time.Millisecond
	// LongestReturn is how long clients need to return after a long outage, when they retry only every 20 s.
	LongestReturn = 25 * time.Second
	// MaxExtension limits how long an overloaded node keeps the state of a client that may really be gone.
	MaxExtension = time.Minute
)

// A Watch takes a late mark as an outage. It is safe for concurrent use, and starts with its first mark.
type Watch struct {
	mu      sync.Mutex
	marked  time.Time
	excused time.Time
}

// Mark records that clients can be heard now.
func (w *Watch) Mark() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.update()
	w.marked = time.Now()
}

// ExcusedUntil returns until when clients may still be returning after an outage. It allows for those that pause
// between their attempts for as long as the outage has lasted.
func (w *Watch) ExcusedUntil() time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.update()
	return w.excused
}

// Extension returns how much later a grace period begins for a client that has been missing since a time.
func (w *Watch) Extension(since time.Time) time.Duration {
	return min(max(w.ExcusedUntil().Sub(since), 0), MaxExtension)
}

// update accounts for the mark that is due. mu is held.
func (w *Watch) update() {
	outage := time.Since(w.marked) - Interval
	if w.marked.IsZero() || outage <= tolerance {
		return
	}
	until := time.Now().Add(min(outage, LongestReturn))
	if until.After(w.excused) {
		w.excused = until
	}
}
