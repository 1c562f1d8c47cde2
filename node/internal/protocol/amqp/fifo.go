package amqp

// A fifo is a queue that reuses its storage.
type fifo[T any] struct {
	items []T
	head  int
}

func (q *fifo[T]) len() int { return len(q.items) - q.head }

func (q *fifo[T]) push(item T) { q.items = append(q.items, item) }

func (q *fifo[T]) at(i int) *T { return &q.items[q.head+i] }

func (q *fifo[T]) first() *T { return q.at(0) }

func (q *fifo[T]) pop() (item T) {
	item, q.items[q.head] = q.items[q.head], item
	q.head++
	if q.head > 4*q.len() {
		n := copy(q.items, q.items[q.head:])
		clear(q.items[q.head:])
		q.items = q.items[:n]
		q.head = 0
	}
	return item
}
