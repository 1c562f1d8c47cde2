package agenda

// Agenda is a priority queue of items by due time. The zero value is empty. Items cannot be cancelled: the owner
// ignores a stale item when it comes due, by comparing its time and ID with the current ones.
//
// Most items are added in due order, because their timeouts are equal. Those go into a FIFO queue, and only the others
// into a heap.
type Agenda[T any] struct {
	queue []item[T] // queue[head:] is sorted
	head  int
	heap  []item[T]
	kept  int // how many items the last pruning left
}

type item[T any] struct {
	at, id uint64
	value  T
}

func (a *item[T]) before(b *item[T]) bool { return a.at < b.at || a.at == b.at && a.id < b.id }

// Len returns the number of items, including stale ones.
func (a *Agenda[T]) Len() int { return len(a.queue) - a.head + len(a.heap) }

// Add schedules value for the time at. Of two items with the same time, the one with the lower id comes first.
func (a *Agenda[T]) Add(at, id uint64, value T) {
	x := item[T]{at, id, value}
	if a.head == len(a.queue) || !x.before(&a.queue[len(a.queue)-1]) {
		if 2*a.head >= len(a.queue) {
			n := copy(a.queue, a.queue[a.head:])
			clear(a.queue[n:])
			a.queue = a.queue[:n]
			a.head = 0
		}
		a.queue = append(a.queue, x)
		return
	}
	a.heap = append(a.heap, x)
	i := len(a.heap) - 1
	for i > 0 {
		up := (i - 1) / 2
		if !a.heap[i].before(&a.heap[up]) {
			break
		}
		a.heap[i], a.heap[up] = a.heap[up], a.heap[i]
		i = up
	}
}

// queued reports whether the earliest item is in the queue rather than the heap.
//
//go:noinline
func (a *Agenda[T]) queued() bool {
	return a.head < len(a.queue) && (len(a.heap) == 0 || a.queue[a.head].before(&a.heap[0]))
}

// First returns the earliest item. ok is false if the agenda is empty.
func (a *Agenda[T]) First() (at, id uint64, value T, ok bool) {
	var x *item[T]
	switch {
	case a.Len() == 0:
		return 0, 0, value, false
	case a.queued():
		x = &a.queue[a.head]
	default:
		x = &a.heap[0]
	}
	return x.at, x.id, x.value, true
}

// Remove removes the earliest item. The agenda must not be empty.
func (a *Agenda[T]) Remove() {
	if a.queued() {
		a.queue[a.head] = item[T]{}
		a.head++
		return
	}
	last := len(a.heap) - 1
	a.heap[0] = a.heap[last]
	a.heap[last] = item[T]{}
	a.heap = a.heap[:last]
	i := 0
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < last; child++ {
			if a.heap[child].before(&a.heap[least]) {
				least = child
			}
		}
		if least == i {
			return
		}
		a.heap[i], a.heap[least] = a.heap[least], a.heap[i]
		i = least
	}
}

// leastPruned is the length below which stale items are not worth a search.
const leastPruned = 1024

// Prune removes the items that are not needed, if the agenda has doubled since it last did so. Stale items otherwise
// stay for as long as a valid one is due before them.
func (a *Agenda[T]) Prune(needed func(at, id uint64, value T) bool) {
	if a.Len() > 2*a.kept+leastPruned {
		a.rebuild(needed)
	}
}

func (a *Agenda[T]) rebuild(needed func(at, id uint64, value T) bool) {
	var pruned Agenda[T]
	for a.Len() > 0 {
		at, id, value, _ := a.First()
		a.Remove()
		if needed(at, id, value) {
			pruned.Add(at, id, value)
		}
	}
	*a = pruned
	a.kept = a.Len()
}
