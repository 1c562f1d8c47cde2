package host

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// stallTime is the interval at which the runtime checks a call that blocks a listener. An answer is also checked as
// soon as a message waits behind it.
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

	parked, returning bool // guarded by the mailbox's lock

	// Only the loop uses the fields below.
	token    string      // identifies the call in deadlock probes
	probed   time.Time   // the start of the current probe interval
	forwards int         // probes sent for this call since probed
	route    *query      // asks the core whether the receiver is gone
	routed   Explanation // the answer to route

	// The probe behind a send shows when the receiver has the message; see stalls.awaitArrival.
	followed, followEnded, arrived bool
	pausedSender                   bool // the mailbox passes over the receiver's messages until the probe ends
}

// block waits for the outcome of the message, the end of ctx, or an early release (see stalls). If the caller is a
// listener, block has the loop check the call periodically. onProgress, if not nil, gets the provisional responses.
func (s *Sent) block(ctx context.Context, onProgress func(*Message)) (Receipt, error) {
	r := s.runtime
	done := s.Done()
	timer := time.NewTimer(stallTime)
	defer timer.Stop()
	var released, progressed chan struct{}
	c := s.newAnswerCall()
	if c != nil {
		released = c.released
		defer c.worker.mailbox.unwatchAnswer(c)
		c.watchBacklog()
	}
	checked := false
	defer func() {
		if checked {
			r.inbox.put(callEnded{c})
		}
		if c != nil {
			c.worker.mailbox.unpark(c, c.handling.endpoint.closed)
		}
	}()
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
			c = s.newCall(time.Now().Add(-stallTime))
			if c == nil {
				continue // the caller is not a listener, so the timer stays off
			}
			released = c.released
		}
		checked = true
		r.inbox.put(c)
		timer.Reset(stallTime)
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

// newAnswerCall returns nil unless the caller is a listener that waits for an answer of its own.
func (s *Sent) newAnswerCall() *call {
	p := s.posted
	if p.request != 0 || !p.reply && !s.runtime.workers.senders.mayHave(p.to.String()) {
		return nil
	}
	c := s.newCall(time.Now())
	if c == nil || !c.answers() {
		return nil
	}
	return c
}

// answers reports whether the listener itself waits for a reply, or for a send to the sender of its message.
func (c *call) answers() bool {
	p := c.posted
	return c.sure && p.request == 0 && (p.reply || !c.worker.manual && p.to.String() == c.handling.From)
}

// watchBacklog has the loop check an answer as soon as messages wait for its listener.
func (c *call) watchBacklog() {
	heldUp := c.worker.mailbox.watchAnswer(c)
	if heldUp {
		c.posted.sent.runtime.inbox.put(answerHoldsUp{c})
	}
}

// answerHoldsUp tells the loop that messages wait for a listener that is blocked in an answer.
type answerHoldsUp struct{ call *call }

func (in answerHoldsUp) apply(l *loop) {
	c := in.call
	current, _ := c.worker.mailbox.state(c.worker)
	if !c.blocked() || current != c.handling {
		return
	}
	if len(l.events) > 0 { // the core may be about to reject the answer, and the listener must learn of that
		l.runtime.inbox.put(task(in.release))
		return
	}
	in.release(l)
}

func (in answerHoldsUp) release(l *loop) {
	if in.call.blocked() {
		l.stalls.check(l, in.call, true)
	}
}

// apply is the periodic check of a blocked call. It releases the call early, or else watches it for deadlocks.
func (c *call) apply(l *loop) {
	current, backlog := c.worker.mailbox.state(c.worker)
	if !c.blocked() || current != c.handling {
		return
	}
	ended := l.stalls.check(l, c, backlog)
	if !ended {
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
