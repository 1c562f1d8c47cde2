// Package fairqueue shares a link among flows in equal bytes, by self-clocked fair queueing. Each flow keeps its order,
// and a small item of a quiet flow passes the backlogs of the others.
package fairqueue

import "container/heap"

// urgentShare is how many shares a flow gets while it has an urgent item.
const urgentShare = 8

// A Queue holds items of type T in flows with keys of type K. The zero value is empty.
type Queue[K comparable, T any] struct {
	flows  map[K]*flow[K, T] // those with items
	turns  turns[K, T]       // the same flows
	length int
	clock  uint64 // the finish of the last item that left
}

type flow[K comparable, T any] struct {
	key     K
	entries []entry[T]
	bytes   int
	urgent  int    // how many entries must leave until the last urgent one has
	finish  uint64 // the bytes that each busy flow will have sent when the first entry has left
	index   int    // in Queue.turns
}

type entry[T any] struct {
	size int
	item T
}

// firstCost returns what the first entry adds to the clock.
func (f *flow[K, T]) firstCost() uint64 {
	size := f.entries[0].size
	if f.urgent > 0 {
		size /= urgentShare
	}
	return uint64(max(size, 1))
}

// Len returns the number of items.
func (q *Queue[K, T]) Len() int { return q.length }

// Has reports whether a flow has items.
func (q *Queue[K, T]) Has(key K) bool { return q.flows[key] != nil }

// Backlog returns the bytes of a flow's items.
func (q *Queue[K, T]) Backlog(key K) int {
	f := q.flows[key]
	if f == nil {
		return 0
	}
	return f.bytes
}

// Push adds an item of size bytes to a flow.
func (q *Queue[K, T]) Push(key K, size int, item T) {
	if q.flows == nil {
		q.flows = map[K]*flow[K, T]{}
	}
	f := q.flows[key]
	if f == nil {
		f = &flow[K, T]{key: key}
		q.flows[key] = f
	}
	f.entries = append(f.entries, entry[T]{size, item})
	f.bytes += size
	q.length++
	if len(f.entries) == 1 {
		f.finish = q.clock + f.firstCost()
		heap.Push(&q.turns, f)
	}
}

// Hurry makes the last item of a flow urgent. That item cannot pass the earlier ones, so they all leave sooner.
func (q *Queue[K, T]) Hurry(key K) {
	f := q.flows[key]
	f.urgent = len(f.entries)
	f.finish = min(f.finish, q.clock+f.firstCost())
	heap.Fix(&q.turns, f.index)
}

// Pop removes and returns the next item. The queue must not be empty.
func (q *Queue[K, T]) Pop() T {
	f := q.turns[0]
	first := f.entries[0]
	clear(f.entries[:1])
	f.entries = f.entries[1:]
	f.bytes -= first.size
	f.urgent = max(f.urgent-1, 0)
	q.clock = f.finish
	q.length--
	switch {
	case q.length == 0:
		*q = Queue[K, T]{} // an idle connection keeps no memory
	case len(f.entries) == 0:
		heap.Pop(&q.turns)
		delete(q.flows, f.key)
	default:
		f.finish += f.firstCost()
		heap.Fix(&q.turns, 0)
	}
	return first.item
}

// turns implements heap.Interface.
type turns[K comparable, T any] []*flow[K, T]

func (t turns[K, T]) Len() int           { return len(t) }
func (t turns[K, T]) Less(i, j int) bool { return t[i].finish < t[j].finish }

func (t turns[K, T]) Swap(i, j int) {
	t[i], t[j] = t[j], t[i]
	t[i].index = i
	t[j].index = j
}

func (t *turns[K, T]) Push(x any) {
	f := x.(*flow[K, T])
	f.index = len(*t)
	*t = append(*t, f)
}

func (t *turns[K, T]) Pop() any {
	last := len(*t) - 1
	f := (*t)[last]
	(*t)[last] = nil
	*t = (*t)[:last]
	return f
}
