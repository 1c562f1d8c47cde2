package drops

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// Reason says why a message was dropped. It is a metric label, so it must never contain client text.
type Reason string

// Common reasons.
const (
	QueueFull     Reason = "queue-full"     // a subscription reached maxMessages or maxBytes
	MemoryLimit   Reason = "memory-limit"   // the memory budget had no room
	Expired       Reason = "expired"        // its time to live ran out
	Undeliverable Reason = "undeliverable"  // delivery failed permanently, and no dead-letter queue took it
	Deleted       Reason = "deleted"        // its queue or subscription ended
	Purged        Reason = "purged"         // its queue was purged
	Replaced      Reason = "replaced"       // a newer message displaced it from a ring or last-value queue
	Offline       Reason = "offline"        // it had QoS 0, and the subscriber was disconnected
	NoSubscribers Reason = "no-subscribers" // nobody subscribed to its topic, or its temporary address had ended
	TooLarge      Reason = "too-large"      // the receiver does not accept its size
	Refused       Reason = "refused"        // it was refused, and the protocol cannot tell the sender
	NotAuthorized Reason = "not-authorized" // its subscriber lost the permission after it was collected
	StorageLimit  Reason = "storage-limit"  // its subscriber's storage quota had no room
)

// level returns the log level: Info for drops that are part of normal operation, and Warn for those that may need an
// operator's attention.
func (r Reason) level() slog.Level {
	switch r {
	case NoSubscribers, Replaced, Offline:
		return slog.LevelInfo
	}
	return slog.LevelWarn
}

const (
	logInterval   = 10 * time.Second
	maxNameLength = 200 // of a destination in the log
)

// A Counter counts drops by reason. It is safe for concurrent use. A nil Counter ignores them.
type Counter struct {
	logger  *slog.Logger
	logging sync.Mutex // held while a line is written, so that Flush waits for it

	mu      sync.Mutex
	tallies map[Reason]*tally
}

// A tally holds the counts and the logging state of one Reason.
type tally struct {
	total, logged uint64
	where         string      // destination of the latest drop
	timer         *time.Timer // for the next log line; nil after a quiet interval
}

// New returns a Counter. With a nil logger it only counts.
func New(logger *slog.Logger) *Counter {
	return &Counter{logger: logger, tallies: map[Reason]*tally{}}
}

// Add counts n messages dropped at a destination. The first drop for a reason is logged at once, later ones in one
// line every 10 seconds. Another goroutine writes the log, so callers may hold locks.
func (c *Counter) Add(reason Reason, where string, n int) {
	if c == nil || n <= 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.tallies[reason]
	if t == nil {
		t = &tally{}
		c.tallies[reason] = t
	}
	t.total += uint64(n)
	t.where = where
	if t.timer == nil && c.logger != nil {
		t.timer = time.AfterFunc(0, func() { c.report(reason, true) })
	}
}

// report logs the drops since the last line. If there were any and repeat is set, it runs again after logInterval.
func (c *Counter) report(reason Reason, repeat bool) {
	c.logging.Lock()
	defer c.logging.Unlock()
	c.mu.Lock()
	t := c.tallies[reason]
	count := t.total - t.logged
	total := t.total
	where := t.where
	t.logged = total
	if t.timer != nil && repeat && count > 0 {
		t.timer.Reset(logInterval)
	} else if t.timer != nil {
		t.timer.Stop()
		t.timer = nil
	}
	c.mu.Unlock()
	if count > 0 && c.logger != nil {
		c.logger.Log(context.Background(), reason.level(), "messages dropped",
			"reason", string(reason), "count", count, "total", total, "last", where[:min(len(where), maxNameLength)])
	}
}

// Flush logs the drops that have not been logged yet. Call it at shutdown.
func (c *Counter) Flush() {
	for reason := range c.Counts() {
		c.report(reason, false)
	}
}

// Counts returns the total for each reason that has occurred.
func (c *Counter) Counts() map[Reason]uint64 {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	counts := make(map[Reason]uint64, len(c.tallies))
	for reason, t := range c.tallies {
		counts[reason] = t.total
	}
	return counts
}
