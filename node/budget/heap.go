package budget

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// LimitHeap keeps the Go runtime's soft memory limit at 1.5 times the budget, and blocks until ctx ends. It affects the
// whole process, so only a main program should call it. It returns at once if GOMEMLIMIT is set.
//
// The memory of connections is not counted in the budget. If the live heap outgrows the soft limit, the limit is
// raised, because the garbage collector would otherwise run continuously. It rises less beyond 80% of the available
// memory.
func (b *Budget) LimitHeap(ctx context.Context) {
	if b == nil || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	// A node without a backlog has a heap of a few MB, which would be collected dozens of times a second under load.
	// This ballast counts as live heap, and so spaces out the collections. Its pages are never written.
	ballast := make([]byte, min(16<<20, b.Limit()/16))
	defer runtime.KeepAlive(ballast)
	available := Available()
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		metrics.Read(samples)
		live := int64(samples[0].Value.Uint64())
		stacks := int64(samples[1].Value.Uint64())
		debug.SetMemoryLimit(heapLimit(b.Limit(), available, live, stacks))
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func heapLimit(budget, available, live, stacks int64) int64 {
	const runtimeOverhead = 32 << 20
	roomy := max(budget/2*3, live/3*4+stacks+runtimeOverhead)
	if available == 0 {
		return roomy
	}
	tight := live/8*9 + stacks + runtimeOverhead/2
	return min(roomy, max(available/5*4, tight))
}
