package session

import (
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/order"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// chunkLog holds the numbered chunks that the peer may need again.
//
// A message that no listener takes stops the cumulative acknowledgement, while other traffic goes on. The log must not
// grow with that traffic, so its older part is sparse: a number that is missing there stands for a tombstone.
type chunkLog struct {
	sparse []numberedChunk // numbers up to floor, ascending
	floor  uint64
	dense  fifo[chunk] // every number above floor

	sparseChanges snapshot.Sublist
}

type numberedChunk struct {
	chunk
	number uint64
}

// at returns chunk n, which must be numbered and not released.
func (l *chunkLog) at(n uint64) *chunk {
	if n > l.floor {
		return &l.dense.list()[n-l.floor-1]
	}
	return l.sparseAt(n)
}

// change is like at, and marks the chunk.
func (l *chunkLog) change(n uint64) *chunk {
	if n > l.floor {
		l.dense.changes.Mark(int(n - l.floor - 1))
	} else {
		l.sparseChanges.Mark(l.above(n - 1))
	}
	return l.at(n)
}

func (l *chunkLog) sparseAt(n uint64) *chunk {
	if i := l.above(n - 1); i < len(l.sparse) && l.sparse[i].number == n {
		return &l.sparse[i].chunk
	}
	return &chunk{flags: tomb}
}

// above returns the index of the first sparse chunk whose number is above n.
func (l *chunkLog) above(n uint64) int {
	return order.Search(len(l.sparse), func(i int) bool { return l.sparse[i].number > n })
}

// cost returns the window cost of the numbers above from, up to and including to.
func (l *chunkLog) cost(from, to uint64) int {
	if to <= from {
		return 0
	}
	cost := int(to-from) * chunkCost
	if from < l.floor {
		for _, c := range l.sparse[l.above(from):l.above(to)] {
			cost += c.length
		}
	}
	dense := l.dense.list()
	for n := max(from, l.floor); n < to; n++ {
		cost += dense[n-l.floor].length
	}
	return cost
}

// spans reports whether a restored log is in order and covers exactly the numbers between base and next.
func (l *chunkLog) spans(base, next uint64) bool {
	for _, c := range l.sparse {
		if c.number <= base {
			return false
		}
		base = c.number
	}
	return base <= l.floor && l.floor < next && uint64(l.dense.len()) == next-1-l.floor
}

// release forgets the numbers up to done.
func (l *chunkLog) release(done uint64) {
	if done < l.floor {
		n := l.above(done)
		l.sparseChanges.Remove(0, n)
		l.sparse = l.sparse[n:]
		return
	}
	l.dense.drop(int(done - l.floor))
	l.sparse = nil
	l.sparseChanges = snapshot.Sublist{}
	l.floor = done
}

// compact makes the log sparse up to seen, once that part is longer than slack. It keeps what a peer needs after it
// restarts from its store: the unacknowledged messages, and the flow definitions that they or later ones depend on.
func (l *chunkLog) compact(seen, slack uint64) {
	if seen <= l.floor+slack+uint64(len(l.sparse)) {
		return
	}
	all := l.sparse
	for i, c := range l.dense.list()[:seen-l.floor] {
		if c.message != nil || c.flags == frame.Def {
			all = append(all, numberedChunk{c, l.floor + 1 + uint64(i)})
		}
	}
	redefined := map[uint64]bool{}
	first := len(all)
	for i := len(all) - 1; i >= 0; i-- {
		c := all[i]
		needed := c.message != nil
		if c.flags == frame.Def {
			needed = !redefined[c.flow]
			redefined[c.flow] = true
		} else if c.flags&frame.Begin != 0 {
			redefined[c.flow] = false
		}
		if needed {
			first--
			all[first] = c
		}
	}
	l.release(seen)
	l.sparse = all[first:]
}
