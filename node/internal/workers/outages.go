package workers

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/lag"
)

const (
	// failureTolerance is how long an object's dials or starts may keep failing before its grace periods run.
	failureTolerance = 5 * time.Second
	// startLimit is how long an object counts as starting, from its dial or from the last start that it may have waited
	// behind.
	startLimit = time.Minute
	// returnPause is how long a node without storage waits, after its start, for one more object to ask for a dial.
	returnPause = 15 * time.Second
)

// outages has the listening objects of a pool that are not both connected and started. It keeps their grace periods
// from running for as long as their return is in sight. It is safe for concurrent use.
type outages struct {
	excuse func(name string) (end func())

	mu       sync.Mutex
	excused  map[*object]*outage
	givenUp  map[*object]bool // these get no further excuse until they have worked
	answered time.Time        // when an object last accepted a dial, or finished its start
	// returns ends the excuse of expectReturns. It is nil once that cannot be extended.
	returns *time.Timer
	// lastStart is the latest outage that has ended with a start.
	lastStart struct{ began, ended time.Time }
}

type outage struct {
	began, firstFailure time.Time
	connected           time.Time // zero unless it has accepted its latest dial
	endExcuse           func()
	limit               *time.Timer
}

func newOutages(excuse func(name string) (end func())) *outages {
	return &outages{excuse: excuse, excused: map[*object]*outage{}, givenUp: map[*object]bool{}}
}

// expectReturns excuses the objects that a node without storage has forgotten. A busy worker may need longer than a
// grace period until each has asked for its dial.
func (all *outages) expectReturns() {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.returns = time.AfterFunc(returnPause, all.excuse(""))
	time.AfterFunc(lag.MaxExcuse, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		all.returns = nil
	})
}

// begin records that an object is about to be dialled.
func (all *outages) begin(o *object) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.excused[o] != nil || all.givenUp[o] {
		return
	}
	current := &outage{began: time.Now(), endExcuse: all.excuse(o.name)}
	current.limit = time.AfterFunc(lag.MaxExcuse, func() { all.expire(o, current) })
	all.excused[o] = current
	if all.returns == nil {
		return
	}
	wasWaiting := all.returns.Stop()
	if wasWaiting {
		all.returns.Reset(returnPause)
	}
}

// connected records that an object has accepted a dial, and is now starting.
func (all *outages) connected(o *object) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.answered = time.Now()
	if current := all.excused[o]; current != nil {
		current.connected = time.Now()
		current.limit.Reset(startLimit)
	}
}

// failed records the failure of a dial or a start.
func (all *outages) failed(o *object) {
	all.mu.Lock()
	defer all.mu.Unlock()
	current := all.excused[o]
	if current == nil {
		return
	}
	current.connected = time.Time{}
	if current.firstFailure.IsZero() {
		current.firstFailure = time.Now()
	} else if time.Since(current.firstFailure) > failureTolerance {
		all.giveUp(o)
	}
}

// timedOut records a dial without an answer. If no object has answered meanwhile, those that were waiting for their
// turn would wait in vain. Otherwise the worker is only slow.
func (all *outages) timedOut(dialled time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.answered.After(dialled) {
		return
	}
	for o, current := range all.excused {
		if current.connected.IsZero() && !current.began.After(dialled) {
			all.giveUp(o)
		}
	}
}

// started records that an object has finished its start. Its excuse lasts for a further time, in which it returns to its
// rooms and consumers.
func (all *outages) started(o *object, further time.Duration) {
	all.mu.Lock()
	if current := all.excused[o]; current != nil {
		all.lastStart.began = current.began
		all.lastStart.ended = time.Now()
		all.answered = time.Now()
		if further > 0 {
			endExcuse := current.endExcuse
			current.endExcuse = func() { time.AfterFunc(further, endExcuse) }
		}
	}
	all.mu.Unlock()
	all.end(o)
}

// end records that an object works again, or is no longer dialled.
func (all *outages) end(o *object) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.giveUp(o)
	delete(all.givenUp, o)
}

func (all *outages) expire(o *object, expired *outage) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.excused[o] != expired {
		return
	}
	left := min(startLimit-time.Since(all.lastStart.ended), lag.MaxExcuse-time.Since(expired.began))
	if left > 0 && !all.lastStart.began.After(expired.connected) {
		expired.limit.Reset(left)
	} else {
		all.giveUp(o)
	}
}

// giveUp lets an object's grace periods run. mu is held.
func (all *outages) giveUp(o *object) {
	if current := all.excused[o]; current != nil {
		current.limit.Stop()
		current.endExcuse()
		delete(all.excused, o)
		all.givenUp[o] = true
	}
}
