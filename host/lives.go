package host

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// tick is the resolution, in milliseconds, of the clock in a session's incarnation (docs/internals/session.md, Terms).
const tick = 16

// lives records when recent runs of the runtimes in this process ended. Peers order the runs of a runtime by a coarse
// clock. A run that started in the tick in which the previous run ended could be mistaken for the older one, and the
// delivery of its first messages would be in doubt.
type lives struct {
	lock sync.Mutex
	// last has, by runtime URL, the end of the last run or the start of a delayed one, in Unix milliseconds.
	last map[address.Address]uint64
}

var formerLives = lives{last: map[address.Address]uint64{}}

// end records that a run ended at wall, and forgets the runs that ended more than two ticks earlier.
func (l *lives) end(url address.Address, wall uint64) {
	l.lock.Lock()
	defer l.lock.Unlock()
	for u, at := range l.last {
		if at+2*tick < wall {
			delete(l.last, u)
		}
	}
	l.last[url] = max(wall, l.last[url])
}

// begin returns the start time for a new run, in Unix milliseconds, at least two ticks after the previous run's end. It
// sleeps until then, because a run that was ahead of the clock would use times after its recorded end.
func (l *lives) begin(url address.Address, clock func() time.Time) uint64 {
	l.lock.Lock()
	at, lived := l.last[url]
	l.lock.Unlock()
	wall := wallOf(clock())
	earliest := at + 2*tick
	if !lived || wall >= earliest {
		return wall
	}
	time.Sleep(time.Duration(min(earliest-wall, 2*tick)) * time.Millisecond)
	wall = max(wallOf(clock()), earliest) // the clock may stand still, or have gone back
	l.end(url, wall)
	return wall
}
