package node

import (
	"fmt"
	"math/bits"
	"sync"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// Costs in bytes that the node charges to the memory budget. The overheads are estimates of structs and map slots.
const (
	freeBuffer         = 4 << 10 // uncharged part of a buffer, so that errors can be sent when the budget is used up
	addressOverhead    = 384
	absentSessionCost  = 3 << 10
	attachmentOverhead = 1024
	routeOverhead      = 640
	handleCost         = 64
)

func bufferCost(capacity int) int { return max(0, capacity-freeBuffer) }

var errMemory = fmt.Errorf("%w (limits.memory)", budget.ErrExceeded)

// releaseCharged releases a buffer whose bufferCost was reserved.
func releaseCharged(from *budget.Budget, b *buffer) {
	if cost := bufferCost(cap(b.data())); cost > 0 {
		from.Release(budget.Buffers, cost)
	}
	b.release()
}

// addressCost returns the budget cost of a subscription or an allocated address.
func addressCost(a address.Address) int { return addressOverhead + len(a.String()) }

// routeCost is charged once for a route that handles refer to, because they keep it after its runtime has left.
func routeCost(r *route) int { return routeOverhead + len(r.url.String()) }

// A buffer is pooled memory. Connections borrow buffers while data is in flight, so idle ones hold none.
type buffer struct{ bytes []byte }

const minBuffer = 1 << 10

// pools holds free buffers, indexed by the binary logarithm of their capacity. Buffers above 1 MiB are not pooled.
var pools [21]sync.Pool

// bufferSize returns the capacity of the buffer that holds n bytes.
func bufferSize(n int) int { return 1 << bits.Len(uint(max(n, minBuffer)-1)) }

// borrow returns an empty buffer with capacity bufferSize(n).
func borrow(n int) *buffer {
	size := bufferSize(n)
	if class := bits.TrailingZeros(uint(size)); class < len(pools) {
		if b, ok := pools[class].Get().(*buffer); ok {
			return b
		}
	}
	return &buffer{make([]byte, 0, size)}
}

// data returns the content. A nil buffer is empty.
func (b *buffer) data() []byte {
	if b == nil {
		return nil
	}
	return b.bytes
}

// grow returns a buffer that holds n bytes and has the content of b. It releases b, which may be nil.
func (b *buffer) grow(n int) *buffer {
	next := borrow(n)
	next.bytes = append(next.bytes, b.data()...)
	b.release()
	return next
}

// release returns b to its pool. b may be nil, and must not be used afterwards.
func (b *buffer) release() {
	if class := bits.TrailingZeros(uint(cap(b.data()))); class < len(pools) {
		b.bytes = b.bytes[:0]
		pools[class].Put(b)
	}
}
