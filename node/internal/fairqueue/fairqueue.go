// Package fairqueue shares a link among senders in equal bytes, by self-clocked fair queueing. Each sender keeps its
// order, and a small item of a quiet sender passes the backlogs of the others.
package fairqueue

import (
	"container/heap"

	"github.com/hyroute/hyroute/node/internal/heapof"
)

// All urgent items draw on one budget, so that any number of them leaves a sender two thirds of an equal share.
const (
	urgentShare  = 8        // how many shares a sender gets while it has an urgent item
	urgentBudget = 64 << 10 // bytes that urgent senders may get beyond their shares in a row
	refillRatio  = 3        // of so many bytes that leave, one returns to the budget
)

// A Queue holds items of type T in senders with keys of type K. The zero value is empty.
type Queue[K comparable, T any] struct {
	senders map[K]*sender[K, T]         // those with items
	turns   heapof.Items[*sender[K, T]] // the same senders
	length  int
	spent   int    // of urgentBudget
	clock   uint64 // the finish of the last item that left
}

type sender[K comparable, T any] struct {
	key     K
	entries []entry[T]
	bytes   int
	urgent  int    // how many entries must leave until the last urgent one has
	finish  uint64 // the bytes that each busy sender will have sent when the first entry has left
	index   int    // in Queue.turns
}

type entry[T any] struct {
	size int
	item T
}

// chargeFirst returns what a sender's first entry adds to the clock, and takes any discount from the budget.
func (q *Queue[K, T]) chargeFirst(s *sender[K, T]) uint64 {
	size := s.entries[0].size
	if s.urgent > 0 && q.spent < urgentBudget {
		q.spent += size - size/urgentShare
		size /= urgentShare
	}
	return uint64(max(size, 1))
}

// Len returns the number of items.
func (q *Queue[K, T]) Len() int { return q.length }

// Has reports whether a sender has items.
func (q *Queue[K, T]) Has(key K) bool { return q.senders[key] != nil }

// Backlog returns the bytes of a sender's items.
func (q *Queue[K, T]) Backlog(key K) int {
	s := q.senders[key]
	if s == nil {
		return 0
	}
	return s.bytes
}

// Push adds an item of size bytes to a sender.
func (q *Queue[K, T]) Push(key K, size int, item T) {
	if q.senders == nil {
		q.senders = map[K]*sender[K, T]{}
	}
	s := q.senders[key]
	if s == nil {
		s = &sender[K, T]{key: key}
		q.senders[key] = s
	}
	s.entries = append(s.entries, entry[T]{size, item})
	s.bytes += size
	q.length++
	if len(s.entries) == 1 {
		s.finish = q.clock + q.chargeFirst(s)
		heap.Push(&q.turns, s)
	}
}

// Hurry makes the last item of a sender urgent. That item cannot pass the earlier ones, so they all leave sooner.
func (q *Queue[K, T]) Hurry(key K) {
	s := q.senders[key]
	wasUrgent := s.urgent > 0
	s.urgent = len(s.entries)
	if !wasUrgent {
		cost := q.chargeFirst(s)
		s.finish = min(s.finish, q.clock+cost)
		heap.Fix(&q.turns, s.index)
	}
}

// Pop removes and returns the next item. The queue must not be empty.
func (q *Queue[K, T]) Pop() T {
	s := q.turns[0]
	first := s.entries[0]
	clear(s.entries[:1])
	s.entries = s.entries[1:]
	s.bytes -= first.size
	s.urgent = max(s.urgent-1, 0)
	q.clock = s.finish
	q.length--
	q.spent = max(q.spent-first.size/refillRatio, 0)
	if len(q.turns) == 1 {
		q.spent = 0 // nobody was passed
	}
	switch {
	case q.length == 0:
		*q = Queue[K, T]{} // an idle connection keeps no memory
	case len(s.entries) == 0:
		heap.Pop(&q.turns)
		delete(q.senders, s.key)
	default:
		s.finish += q.chargeFirst(s)
		heap.Fix(&q.turns, 0)
	}
	return first.item
}

// Before implements heapof.Item.
func (s *sender[K, T]) Before(other *sender[K, T]) bool { return s.finish < other.finish }

// SetIndex implements heapof.Item.
func (s *sender[K, T]) SetIndex(index int) { s.index = index }
