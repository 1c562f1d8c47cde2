package host

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// stallTime is how long a call blocks before the runtime checks whether it holds up a listener, and the interval of
// further checks.
const stallTime = 100 * time.Millisecond

// A call is a send, reply or request that a listener is blocked in.
type call struct {
	posted   *posted
	worker   *worker
	handling *Message
	sure     bool // the listener's own goroutine made the call, and not one that it started
	since    time.Time
	released chan struct{}         // closed to make the call return before delivery
	cycle    atomic.Pointer[cycle] // the wait cycle that the request was last seen in

	// Only the loop uses the fields below.
	token    string      // identifies the call in deadlock probes
	probed   time.Time   // the start of the current probe interval
	forwards int         // probes sent for this call since probed
	route    *query      // asks the core whether the receiver is gone
	routed   Explanation // the answer to route
}

// block waits for the outcome of the message, the end of ctx, or an early release (see stalls). If the caller is a
// listener, block has the loop check the call periodically. onProgress, if not nil, gets the provisional responses.
func (s *Sent) block(ctx context.Context, onProgress func(*Message)) (Receipt, error) {
	r := s.runtime
	done := s.Done()
	delay := r.loop.stalls.firstCheckDelay(s.posted.reply)
	timer := time.NewTimer(delay)
	defer timer.Stop()
	var c *call
	defer func() {
		if c != nil {
			r.inbox.put(callEnded{c})
		}
	}()
	var released, progressed chan struct{}
	if onProgress != nil {
		progressed = s.posted.progress.ready
		defer s.posted.progress.drain(onProgress)
	}
	for {
		select {
		case <-done:
			return s.receipt, c.explain(s.err)
		case <-progressed:
			s.posted.progress.drain(onProgress)
			continue
		case <-released:
			return Receipt{Pending: true}, nil
		case <-ctx.Done():
			if s.settled.Load() {
				return s.receipt, c.explain(s.err)
			}
			r.inbox.put(abandoned{s.posted})
			return Receipt{}, c.explain(r.waitError(ctx))
		case <-timer.C:
		}
		if c == nil {
			c = s.newCall(time.Now().Add(-delay))
			if c == nil {
				continue // the caller is not a listener, so the timer stays off
			}
			released = c.released
		}
		r.inbox.put(c)
		delay = min(2*delay+time.Millisecond, stallTime)
		timer.Reset(delay)
	}
}

// newCall returns nil unless the calling goroutine is a busy listener, or was started by one.
func (s *Sent) newCall(since time.Time) *call {
	w, m, sure := s.runtime.workers.caller()
	if w == nil {
		return nil
	}
	return &call{posted: s.posted, worker: w, handling: m, sure: sure, since: since, released: make(chan struct{})}
}

// apply is the periodic check of a blocked call. It releases the call early, or else watches it for deadlocks.
func (c *call) apply(l *loop) {
	current, backlog := c.worker.mailbox.state(c.worker)
	if !c.blocked() || current != c.handling {
		return
	}
	due := l.stalls.due(l, c, backlog)
	if due {
		l.stalls.release(c)
	} else {
		l.deadlocks.watch(l, c, backlog)
	}
}

// callEnded tells the loop that a blocked call has returned.
type callEnded struct{ call *call }

func (in callEnded) apply(l *loop) { l.deadlocks.forget(in.call) }

func (c *call) blocked() bool { return !c.posted.settled && !isClosed(c.released) }

// explain turns the timeout of a request into a Deadlock error if the request was recently seen in a wait cycle. c may
// be nil.
func (c *call) explain(err error) error {
	if c == nil {
		return err
	}
	seen := c.cycle.Load()
	e, ok := errors.AsType[*Error](err)
	if seen == nil || time.Since(seen.at) > cycleMemory || !ok || e.Code != Expired && e.Code != NoAnswer {
		return err
	}
	return seen.asError(e.Err)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
