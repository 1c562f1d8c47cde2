// Package fairqueue shares a link among flows in equal bytes, by self-clocked fair queueing. Each flow keeps its order,
// and a small item of a quiet flow passes the backlogs of the others.
package fairqueue

import "container/heap"

// A Queue holds items of type T in flows with keys of type K. The zero value is empty.
type Queue[K comparable, T any] struct {
	entries  entries[K, T]
	finishes map[K]uint64 // the finish of each flow's last entry
	clock    uint64       // the finish of the last entry that left
}

// An entry's finish is the number of bytes that each busy flow will have sent when the entry has left.
type entry[K comparable, T any] struct {
	finish uint64
	flow   K
	item   T
}

// Len returns the number of items.
func (q *Queue[K, T]) Len() int { return len(q.entries) }

// Has reports whether a flow has items.
func (q *Queue[K, T]) Has(flow K) bool { return q.finishes[flow] != 0 }

// Push adds an item of size bytes to a flow.
func (q *Queue[K, T]) Push(flow K, size int, item T) {
	if q.finishes == nil {
		q.finishes = map[K]uint64{}
	}
	finish := max(q.clock, q.finishes[flow]) + uint64(max(size, 1))
	q.finishes[flow] = finish
	heap.Push(&q.entries, &entry[K, T]{finish, flow, item})
}

// Pop removes and returns the next item. The queue must not be empty.
func (q *Queue[K, T]) Pop() T {
	e := heap.Pop(&q.entries).(*entry[K, T])
	q.clock = e.finish
	if q.finishes[e.flow] == e.finish {
		delete(q.finishes, e.flow)
	}
	if len(q.entries) == 0 {
		*q = Queue[K, T]{} // an idle connection keeps no memory
	}
	return e.item
}

// entries implements heap.Interface.
type entries[K comparable, T any] []*entry[K, T]

func (e entries[K, T]) Len() int           { return len(e) }
func (e entries[K, T]) Less(i, j int) bool { return e[i].finish < e[j].finish }
func (e entries[K, T]) Swap(i, j int)      { e[i], e[j] = e[j], e[i] }
func (e *entries[K, T]) Push(x any)        { *e = append(*e, x.(*entry[K, T])) }

func (e *entries[K, T]) Pop() any {
	last := len(*e) - 1
	x := (*e)[last]
	(*e)[last] = nil
	*e = (*e)[:last]
	return x
}
