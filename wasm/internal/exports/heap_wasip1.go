package exports

import "runtime"

const (
	heapCheckInterval = 16 // snapshots
	minGarbageBytes   = 512 << 10
)

// A heapLimiter collects garbage well before Go's minimum heap of 4 MB is full. WebAssembly memory never shrinks, and
// the Durable Objects of an isolate share 128 MB. debug.SetGCPercent would do, but its package adds 230 kB.
type heapLimiter struct {
	calls uint
	live  uint64 // bytes after the last collection
	stats runtime.MemStats
}

var heap heapLimiter

func (h *heapLimiter) check() {
	h.calls++
	if h.calls%heapCheckInterval == 0 && h.allocated() > h.live+max(minGarbageBytes, h.live/2) {
		runtime.GC()
		h.live = h.allocated()
	}
}

func (h *heapLimiter) allocated() uint64 {
	runtime.ReadMemStats(&h.stats)
	return h.stats.HeapAlloc
}
