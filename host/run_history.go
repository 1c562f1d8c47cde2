package host

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// incarnationTick is the resolution, in milliseconds, of the clock in a session's incarnation
// (docs/internals/session.md, Terms).
const incarnationTick = 16

// runHistory records when recent runs of the runtimes in this process ended. Peers order the runs of a runtime by a
// coarse clock. A run that started in the tick in which the previous run ended could be mistaken for the older one, and
// the delivery of its first messages would be in doubt.
type runHistory struct {
	mu sync.Mutex
	// last has, by runtime URL, the end of the last run or the start of a delayed one, in Unix milliseconds.
	last map[address.Address]uint64
}

var recentRuns = runHistory{last: map[address.Address]uint64{}}

// end records that a run ended at wall, and forgets the runs that ended more than two ticks earlier.
func (h *runHistory) end(url address.Address, wall uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for u, at := range h.last {
		if at+2*incarnationTick < wall {
			delete(h.last, u)
		}
	}
	h.last[url] = max(wall, h.last[url])
}

// begin returns the start time for a new run, in Unix milliseconds, at least two ticks after the previous run's end. It
// sleeps until then, because a run that was ahead of the clock would use times after its recorded end.
func (h *runHistory) begin(url address.Address, clock func() time.Time) uint64 {
	h.mu.Lock()
	at, known := h.last[url]
	h.mu.Unlock()
	wall := wallOf(clock())
	earliest := at + 2*incarnationTick
	if !known || wall >= earliest {
		return wall
	}
	time.Sleep(time.Duration(min(earliest-wall, 2*incarnationTick)) * time.Millisecond)
	wall = max(wallOf(clock()), earliest) // the clock may stand still, or have gone back
	h.end(url, wall)
	return wall
}
