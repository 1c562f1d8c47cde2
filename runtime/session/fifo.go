package session

import "github.com/hyroute/hyroute/runtime/snapshot"

// fifo is a first-in, first-out queue that reuses its storage. The zero value is empty.
type fifo[T any] struct {
	all  []T // the elements are all[head:]
	head int

	changes snapshot.Sublist // code that changes an element in place must mark it
}

// list returns the elements without copying. The slice is valid until the queue is next changed.
func (f *fifo[T]) list() []T { return f.all[f.head:] }

func (f *fifo[T]) len() int { return len(f.all) - f.head }

func (f *fifo[T]) add(x T) {
	if len(f.all) == cap(f.all) && 2*f.head >= len(f.all) {
		n := copy(f.all, f.all[f.head:])
		clear(f.all[n:])
		f.all = f.all[:n]
		f.head = 0
	}
	f.all = append(f.all, x)
}

// drop removes the first n elements.
func (f *fifo[T]) drop(n int) {
	f.changes.Remove(0, n)
	f.advance(n)
}

func (f *fifo[T]) advance(n int) {
	if n == 1 { // the usual case; an assignment is cheaper than a call of clear
		var none T
		f.all[f.head] = none
	} else {
		clear(f.all[f.head : f.head+n])
	}
	f.head += n
	if f.head == len(f.all) {
		f.all = f.all[:0]
		f.head = 0
	}
}

// remove deletes the element at index i.
func (f *fifo[T]) remove(i int) {
	if i == 0 {
		f.drop(1)
	} else {
		f.cut(i, i+1)
	}
}

// cut removes the elements in [from, to).
func (f *fifo[T]) cut(from, to int) {
	f.changes.Remove(from, to)
	f.closeGap(from, to)
}

// closeGap is cut for a caller that has told changes which elements have left. It moves the shorter side.
func (f *fifo[T]) closeGap(from, to int) {
	list := f.list()
	n := to - from
	switch {
	case n == 0:
	case from == 0:
		f.advance(n)
	case from < len(list)-to:
		copy(list[n:], list[:from])
		f.advance(n)
	default:
		// Move the tail forward, and zero the slots that it leaves.
		clear(list[from+copy(list[from:], list[to:]):])
		f.all = f.all[:len(f.all)-n]
	}
}

// set replaces the elements with list, and takes ownership of it.
func (f *fifo[T]) set(list []T) { *f = fifo[T]{all: list} }

func (f *fifo[T]) snapshot(c *snapshot.Codec, each func(*T)) {
	list := f.list()
	snapshot.LongSlice(c, &f.changes, &list, each)
	if c.Reading() {
		f.set(list)
	}
}
