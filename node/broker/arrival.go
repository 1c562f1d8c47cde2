package broker

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/internal/wallclock"
)

// lastArrival is the latest Message.Arrival that this process has assigned.
var lastArrival atomic.Int64

// Arrival returns when the broker accepted the message, in Unix nanoseconds. The value is unique among the sends of one
// process and is stored with the message, so it distinguishes a redelivery from another message with the same content.
// It is 0 for a message that a release before 0.4.0 stored.
func (m *Message) Arrival() int64 { return m.arrival }

// stampArrival sets the arrival time of m and returns m. If m was sent before, it returns a copy instead, because
// queues may still hold the original.
func stampArrival(m *Message) *Message {
	at := nextArrival()
	if atomic.LoadInt64(&m.arrival) == 0 && atomic.CompareAndSwapInt64(&m.arrival, 0, at) {
		return m
	}
	again := *m
	again.arrival = at
	again.Expires = wallclock.Current(m.Expires)
	return &again
}

func stampAll(messages []*Message) []*Message {
	all := make([]*Message, len(messages))
	for i, m := range messages {
		all[i] = stampArrival(m)
	}
	return all
}

// nextArrival returns the current time, or a later one if that is needed to exceed the last result. It follows a
// clock that was set back, because Clock.Expiry needs the arrival and the expiry from the same clock.
func nextArrival() int64 {
	for {
		last := lastArrival.Load()
		next := time.Now().UnixNano()
		if last-next < int64(wallclock.MinStep) {
			next = max(next, last+1)
		}
		swapped := lastArrival.CompareAndSwap(last, next)
		if swapped {
			return next
		}
	}
}

// restoreArrival sets the arrival time of a decoded message. For a dead letter it also sets that of the original
// message, which Requeue restores.
func (m *Message) restoreArrival(at int64) {
	m.arrival = at
	if m.failure != nil {
		m.failure.original.restoreArrival(at)
	}
}
