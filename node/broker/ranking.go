package broker

import (
	"cmp"
	"container/heap"
)

// A rank orders the items of a ranking, lowest first.
type rank struct {
	major int64
	minor uint64
}

func (a rank) compare(b rank) int {
	return cmp.Or(cmp.Compare(a.major, b.major), cmp.Compare(a.minor, b.minor))
}

// deliveryRank sorts as deliveryOrder does.
func deliveryRank(d *Delivery) rank { return rank{-int64(d.Message.priority), d.number} }

// A slot is the field in which an item has its index in one ranking, plus 1. It is 0 while the item is not in that.
type slot int32

// A ranking is a min-heap whose items can be moved and removed. The zero value is empty.
type ranking[T any] []ranked[T]

type ranked[T any] struct {
	rank rank
	item T
	slot *slot
}

func (r ranking[T]) Len() int           { return len(r) }
func (r ranking[T]) Less(i, j int) bool { return r[i].rank.compare(r[j].rank) < 0 }

func (r ranking[T]) Swap(i, j int) {
	r[i], r[j] = r[j], r[i]
	*r[i].slot, *r[j].slot = slot(i+1), slot(j+1)
}

// Push and Pop only complete heap.Interface. set and remove do without them, because they would allocate.
func (r *ranking[T]) Push(any) { panic("unused") }
func (r *ranking[T]) Pop() any { panic("unused") }

// set adds an item, or changes its rank.
func (r *ranking[T]) set(item T, at *slot, to rank) {
	if *at == 0 {
		*r = append(*r, ranked[T]{item: item, slot: at})
		*at = slot(len(*r))
	}
	(*r)[*at-1].rank = to
	heap.Fix(r, int(*at-1))
}

// remove does nothing if the item is not in the ranking.
func (r *ranking[T]) remove(at *slot) {
	if *at == 0 {
		return
	}
	i, last := int(*at-1), len(*r)-1
	r.Swap(i, last)
	(*r)[last] = ranked[T]{}
	*r = (*r)[:last]
	*at = 0
	if i < last {
		heap.Fix(r, i)
	}
	if cap(*r) > 64 && last < cap(*r)/4 {
		*r = append(ranking[T](nil), *r...)
	}
}
