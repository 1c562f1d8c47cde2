// Package heapof implements heap.Interface for items that know their order, and keep their index for heap.Fix and
// heap.Remove.
package heapof

// An Item is an element of Items.
type Item[T any] interface {
	// Before reports whether this item leaves the heap before the other.
	Before(other T) bool
	// SetIndex is called whenever the item gets a new place.
	SetIndex(index int)
}

// Items is a heap. Only package container/heap calls its methods.
type Items[T Item[T]] []T

func (h Items[T]) Len() int           { return len(h) }
func (h Items[T]) Less(i, j int) bool { return h[i].Before(h[j]) }

func (h Items[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].SetIndex(i)
	h[j].SetIndex(j)
}

func (h *Items[T]) Push(x any) {
	item := x.(T)
	item.SetIndex(len(*h))
	*h = append(*h, item)
}

func (h *Items[T]) Pop() any {
	last := len(*h) - 1
	item := (*h)[last]
	clear((*h)[last:])
	*h = (*h)[:last]
	return item
}
