package broker

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// A vacancy is the room that the senders whom one queue has refused wait for.
type vacancy struct {
	room        chan struct{}
	left        atomic.Uint64             // how many messages have left the queue since the first refusal
	unreadSince atomic.Pointer[time.Time] // the first of the latest refusals that found no consumer

	// Guarded by the queue's lock.
	limits          *limitCounter // those that were reached last
	messages, bytes int           // the total that they have refused
	atMost          int           // the queue's size at which other resources are worth another try
}

// A fullError is a refusal that may pass when messages leave a queue.
type fullError struct {
	error
	*vacancy
}

func (f *fullError) Unwrap() error { return f.error }

type limitError struct {
	limit limitName
	value int
}

func newLimitError(limit limitName, maxima allowance) error {
	if limit == maxBytes {
		return limitError{limit, maxima.bytes}
	}
	return limitError{limit, maxima.messages}
}

func (e limitError) Error() string { return fmt.Sprintf("%v (%s is %d)", ErrFull, e.limit, e.value) }
func (e limitError) Unwrap() error { return ErrFull }

// Room returns a channel that is closed when a send that failed with err is worth retrying. It returns nil if err did
// not come from a queue, or if the broker cannot tell when there will be room.
func Room(err error) <-chan struct{} { return ShortageOf(err).Room }

// A Shortage is the state of a queue that has refused a sender.
type Shortage struct {
	Room     <-chan struct{} // see Room
	OwnLimit bool            // the queue is at maxMessages or maxBytes, and does not lack memory, disk or quota
	Left     uint64          // how many messages have left the queue since Room was made
	Unread   time.Duration   // for how long it has refused senders without having a consumer
}

// ShortageOf returns the zero Shortage for an error without a Room.
func ShortageOf(err error) Shortage {
	full, ok := errors.AsType[*fullError](err)
	if !ok {
		return Shortage{}
	}
	s := Shortage{Room: full.room, Left: full.left.Load()}
	_, s.OwnLimit = full.error.(limitError)
	if since := full.unreadSince.Load(); since != nil {
		s.Unread = time.Since(*since)
	}
	return s
}
