package native

import (
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/budget"
)

// transitOverhead estimates the memory that the runtime uses for a message in addition to its bytes.
const transitOverhead = 1 << 10

// The runtime's limits (docs/limits.md). The runtime fails a message that exceeds them, which would end the consumer.
const (
	maxEncoded = 16 << 20 // one message
	maxPosted  = 4 << 20  // to one address, unless it is one message
	maxInLane  = 32 << 20
	minCounted = 512 // so that the limits on bytes also keep those on the number of messages
)

// A transit accounts for the runtime's copies of one consumer's deliveries. Only releasing is safe without the lock of
// the consumer's sender.
type transit struct {
	budget  *budget.Budget
	ofTopic bool
	memory  atomic.Int64  // taken from the budget
	posted  atomic.Int64  // the encoded size
	inLane  *atomic.Int64 // like posted, for all consumers that share the lane

	yieldingSince time.Time
}

func (t *transit) reserveMemory(size int) bool {
	yields := t.yield(size)
	if yields {
		return false
	}
	cost := transitOverhead + size
	reserved := reserveTransit(t.budget, cost, int(t.memory.Load()))
	if reserved {
		t.memory.Add(int64(cost))
	}
	return reserved
}

func (t *transit) releaseMemory(size int) {
	cost := transitOverhead + size
	t.memory.Add(-int64(cost))
	t.budget.Release(budget.Buffers, cost)
}

func (t *transit) reserveLane(size int) bool {
	counted := int64(max(size, minCounted))
	posted := t.posted.Add(counted)
	inLane := t.inLane.Add(counted)
	fits := posted <= max(counted, maxPosted) && inLane <= maxInLane
	if !fits {
		t.releaseLane(size)
	}
	return fits
}

func (t *transit) releaseLane(size int) {
	counted := int64(max(size, minCounted))
	t.posted.Add(-counted)
	t.inLane.Add(-counted)
}

// isLight reports whether so little is in transit that no other message will wait for its acknowledgement.
func (t *transit) isLight() bool { return t.posted.Load() <= maxLazyBytes && !t.budget.Above(50) }

// maxYield is how long a consumer waits for the deliveries of others, whose clients may be stuck.
const maxYield = 5 * time.Second

// yield reports whether a delivery should wait, because the copies in transit are about to fill the budget. A delivery
// can wait, but a published message that finds no memory is lost to its subscriber.
func (t *transit) yield(size int) bool {
	b := t.budget
	crowded := t.ofTopic && b.UsedBy(budget.Buffers) > b.Limit()/7 && b.Above(60)
	if !crowded {
		t.yieldingSince = time.Time{}
		return false
	}
	if t.yieldingSince.IsZero() {
		t.yieldingSince = time.Now()
	}
	negligible := t.memory.Load() == 0 && size <= transitOverhead
	return !negligible && time.Since(t.yieldingSince) < maxYield
}

// reserveTransit reserves cost bytes of the budget for a delivery to a consumer that already has held bytes in flight.
// Deliveries are what frees memory on a full node, so a consumer's first delivery is treated as small whatever its
// size, and one delivery in the whole node is always possible. Deep prefetching gets only an eighth of the budget,
// because the copies for a dead client stay in memory for a minute.
func reserveTransit(b *budget.Budget, cost, held int) bool {
	const small = 32 << 10
	if held > 0 {
		spare := held+cost <= small || b.UsedBy(budget.Buffers) <= b.Limit()/8
		return spare && b.Reserve(budget.Buffers, cost, held) == nil
	}
	if b.UsedBy(budget.Buffers) < int64(cost) {
		b.Charge(budget.Buffers, cost)
		return true
	}
	return b.Reserve(budget.Buffers, cost, min(0, small-cost)) == nil
}
