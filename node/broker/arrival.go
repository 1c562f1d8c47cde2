package broker

import (
	"sync/atomic"
	"time"
)

// lastArrival is the highest Message.Arrival that this process has assigned.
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
	return &again
}

func stampAll(messages []*Message) []*Message {
	all := make([]*Message, len(messages))
	for i, m := range messages {
		all[i] = stampArrival(m)
	}
	return all
}

// nextArrival returns the current time, or a later one if that is needed to exceed all earlier results.
func nextArrival() int64 {
	for now := time.Now().UnixNano(); ; {
		last := lastArrival.Load()
		if next := max(now, last+1); lastArrival.CompareAndSwap(last, next) {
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
