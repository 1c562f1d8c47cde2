package native

import (
	"errors"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

const (
	// maxWait is the longest that the node holds a send, whatever its deadline.
	maxWait = time.Hour
	// replyWait is how long the node holds a reply, whose deadline only the caller knows.
	replyWait = 5 * time.Minute
	// maxAnswerTime bounds the end of a deadline that is kept for the refusal to reach the sender.
	maxAnswerTime = 3 * time.Second
)

// mayWait reports whether the request is a single send whose client has said how long it waits.
func (r *request) mayWait() bool { return r.Do == "send" && r.Wait > 0 }

// admit puts the message into its destination once the rate limits allow it and there is room.
func (r *request) admit(to destinations.Resolution, done sendResult) {
	var limit error
	if !r.mayWait() || !r.service.waiting.busy(r.runtime, rateLine) {
		if limit = r.login.Allow(r.size); limit == nil {
			r.putOrHold(to, done)
			return
		}
	}
	r.hold(to, rateLine, limit, done, func(done sendResult) {
		switch err := r.sender().Pace(r.login, r.size, nil); {
		case r.service.waiting.stopped.Load():
			done("", journal.ErrStopped)
		case err != nil:
			done("", err)
		default:
			if to, err = r.authorizeAgain(); err != nil {
				done("", err)
			} else {
				r.putOrHold(to, done)
			}
		}
	})
}

func (r *request) putOrHold(to destinations.Resolution, done sendResult) {
	r.allowed = true
	waiting := &r.service.waiting
	var full error
	if !r.mayWait() || waiting.empty() || !waiting.busy(r.runtime, to.Destination.String()) {
		if full = r.put(to, true, done); full == nil {
			return
		}
	}
	r.hold(to, to.Destination.String(), full, done, func(done sendResult) {
		err := r.sender().Retry(func() error {
			to, err := r.authorizeAgain()
			if err != nil {
				return err
			}
			return r.put(to, true, done)
		})
		if err != nil && waiting.stopped.Load() {
			err = journal.ErrStopped
		}
		if err != nil {
			done("", err)
		}
	})
}

// hold runs task in one of the client's lines, or else fails the send with cause. cause is nil for a send that only
// follows others.
//
// A reply is confirmed as soon as it is held, so that a caller who reads slowly does not hold up a worker.
func (r *request) hold(
	to destinations.Resolution, line string, cause error, done sendResult, task func(done sendResult),
) {
	isReply := r.Reply && to.Temporary && to.Host == ""
	// A held reply must not give its caller more than the caller's storage quota.
	if !r.mayWait() || isReply && errors.Is(cause, broker.ErrStorageQuota) {
		done("", cause)
		return
	}
	if r.heldAt.IsZero() {
		r.heldAt = time.Now()
		r.patience = r.waitingTime(isReply)
	}
	later := done
	if isReply {
		later = func(_ string, err error) {
			if err != nil && !errors.Is(err, broker.ErrNoAddress) && !errors.Is(err, journal.ErrStopped) {
				r.service.Drops.Add(drops.Refused, "a reply to a temporary queue", 1)
			}
		}
	}
	held := &waitingRequest{
		size: r.size, isReply: isReply, run: func() { task(later) },
		deadline: r.heldAt.Add(r.patience), refuse: func(cause error) { later("", cause) },
	}
	switch err := r.service.waiting.add(r.runtime, line, cause, held); {
	case err != nil && cause != nil:
		done("", cause)
	case err != nil:
		done("", err)
	case isReply:
		done(to.Destination.String(), nil)
	}
}

// waitingTime returns for how long the node holds the send.
func (r *request) waitingTime(isReply bool) time.Duration {
	if isReply {
		return replyWait
	}
	wait := time.Duration(min(r.Wait, maxWait.Milliseconds())) * time.Millisecond
	return wait - min(wait/5, maxAnswerTime) - r.service.Runtime.Progress(r.runtime).RoundTrip
}

// sender describes the send's wait. A queue that has no consumer gets only a third of a long deadline.
func (r *request) sender() backpressure.Sender {
	return backpressure.Sender{
		Deadline: r.heldAt.Add(r.patience),
		Patience: max(backpressure.Patience, r.patience/3),
		Present:  func() bool { return !r.service.waiting.stopped.Load() },
	}
}

// authorizeAgain resolves the destination of a send that has waited, with the permissions that its user has now. If the
// client has left meanwhile, the credentials of its last login must still be valid.
func (r *request) authorizeAgain() (destinations.Resolution, error) {
	s := r.service
	if s.waiting.stopped.Load() {
		return destinations.Resolution{}, journal.ErrStopped
	}
	login, err := s.Auth.Runtime(r.runtime)
	if errors.Is(err, auth.ErrLoginRequired) || err == nil && login.User().ID() != r.login.User().ID() {
		if login, err = s.Auth.Restore(r.runtime, r.login.Permit()); err == nil {
			login.Close()
		}
	}
	if err != nil {
		return destinations.Resolution{}, err
	}
	r.login = login
	return r.resolve(r.At, destinations.Send)
}

// serveInTurn serves a request that gives something up. It follows the sends that wait for the client's rate limit, so
// a job is not acknowledged before its reply, and a worker gets no more jobs than it can answer.
func (r *request) serveInTurn() {
	s := r.service
	if s.waiting.empty() {
		r.serve()
		return
	}
	isProbe := r.Do == "accept" && r.To == ""
	if isProbe && s.waiting.postponeProbe(r.runtime, func() { s.schedule(r.runtime, r.serve) }) {
		return
	}
	if !isProbe && s.waiting.busy(r.runtime, rateLine) {
		inTurn := func() {
			served := make(chan struct{})
			s.schedule(r.runtime, func() {
				r.serve()
				close(served)
			})
			<-served
		}
		if err := s.waiting.add(r.runtime, rateLine, nil, &waitingRequest{size: r.size, run: inTurn}); err == nil {
			return
		}
	}
	r.serve()
}
