// Package backpressure decides, for all protocols, whether the refusal of a send is passing or final, and makes a
// sender wait through a passing one (docs/internals/broker-design.md, Limits). It keeps no state.
package backpressure

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
)

const (
	// Patience is how long a sender without a deadline waits for a full queue that no message leaves.
	Patience = 10 * time.Second
	// Poll is how often a waiting sender tries again, because a queue signals room only once it has plenty.
	Poll = time.Second
	// NoDeadline is the longest wait of a sender without a deadline at a rate limit.
	NoDeadline time.Duration = math.MaxInt64
)

// ErrGone ends a wait whose sender has gone.
var ErrGone = errors.New("the sender has left while its message waited")

// ErrPeerBusy matches a peer node's refusal that is passing.
var ErrPeerBusy = errors.New("the peer node is busy")

// Passing reports whether the same send may succeed later, without a change by its sender or an operator. A protocol
// must not answer such a refusal in a way that makes its clients give the message up.
func Passing(err error) bool {
	if limit, ok := errors.AsType[*auth.LimitError](err); ok {
		return strings.HasSuffix(limit.Limit, "PerSecond")
	}
	if errors.Is(err, broker.ErrStorageQuota) { // it may be used by what never leaves
		return false
	}
	return errors.Is(err, broker.ErrFull) || errors.Is(err, budget.ErrExceeded) || errors.Is(err, ErrPeerBusy)
}

// PassingReason is Passing for the reason code in a peer node's answer.
func PassingReason(reason string) bool {
	switch reason {
	case "queue-full", "rate-limit", "memory-limit", "disk-full", "too-many-requests":
		return true
	}
	return false
}

// Oversized reports whether err refuses a message that no budget of this size would take, which is final. A message
// takes its size twice while it is read and stored, and the budget refuses large holders long before it is full.
func Oversized(err error, size int, memory *budget.Budget) bool {
	return errors.Is(err, budget.ErrExceeded) && int64(size) > memory.Limit()/4
}

// CanWait reports whether the node can hold a refused send until there is room. Otherwise it knows of nothing that is
// making room, and a waiting message would only take memory.
func CanWait(err error) bool { return broker.Room(err) != nil }

// A Sender is a client that can be made to wait.
type Sender struct {
	// Deadline ends a wait for room. If it is zero, Patience does.
	Deadline time.Time
	// Patience is how long the sender waits while no message leaves the queue. With a Deadline, it is how long the
	// queue may have been full without a consumer, before this wait too.
	Patience time.Duration
	// Present reports whether the send is still wanted.
	Present func() bool
}

// Pace counts a message against the rate limits, and returns when it may be sent. await, which may be nil, runs a wait.
// The sender reserves its turn. If it tried again instead, all devices of one user would wake for each message.
func (s Sender) Pace(login *auth.Login, bytes int, await func(wait func())) (err error) {
	longest := NoDeadline
	if !s.Deadline.IsZero() {
		longest = max(0, time.Until(s.Deadline))
	}
	delay, err := login.Reserve(1, bytes, longest)
	if delay == 0 {
		return err
	}
	turn := time.Now().Add(delay)
	wait := func() {
		for left := time.Until(turn); left > 0; left = time.Until(turn) {
			if !s.Present() {
				login.Refund(1, bytes)
				err = ErrGone
				return
			}
			time.Sleep(min(left, Poll))
		}
	}
	if await == nil {
		wait()
	} else {
		await(wait)
	}
	return err
}

// Retry calls send, and repeats it while a queue has no room. It returns the last refusal if the sender's time is over
// or the sender has gone.
func (s Sender) Retry(send func() error) error {
	err := send()
	if !CanWait(err) {
		return err
	}
	wait := Begin(s.Deadline, s.Patience)
	poll := time.NewTicker(min(Poll, s.Patience/10+1))
	defer poll.Stop()
	var deadline <-chan time.Time
	if !s.Deadline.IsZero() {
		deadline = time.After(time.Until(s.Deadline))
	}
	for wait.GoesOn(err) {
		select {
		case <-broker.Room(err):
		case <-deadline:
		case <-poll.C:
			if !s.Present() {
				return err
			}
		}
		err = send()
	}
	return err
}

// A Wait is one sender's wait for room, for a caller that cannot block in Retry.
type Wait struct {
	deadline time.Time
	patience time.Duration

	last    broker.Shortage
	movedAt time.Time
}

// Begin starts a wait. The arguments are the fields of a Sender.
func Begin(deadline time.Time, patience time.Duration) Wait {
	return Wait{deadline: deadline, patience: patience}
}

// GoesOn takes the result of the latest try, and reports whether to try again at broker.Room or after Poll.
func (w *Wait) GoesOn(err error) bool {
	if !CanWait(err) {
		return false
	}
	now := broker.ShortageOf(err)
	if !w.deadline.IsZero() {
		return now.Unread < w.patience && time.Until(w.deadline) > 0
	}
	// Messages that leave a queue make room within its own limits, though others may take that. They need not free a
	// quota or the budget.
	moved := now.OwnLimit && (now.Room != w.last.Room || now.Left != w.last.Left)
	if moved || w.movedAt.IsZero() {
		w.last, w.movedAt = now, time.Now()
	}
	return time.Since(w.movedAt) < w.patience
}
