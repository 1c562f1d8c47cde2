package rooms

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/rooms/roomlog"
	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/address"
)

const holdCost = 512 // bytes charged for a hold

// temporaryLogs has the logs that stay in memory, and end when their last member releases them
// (docs/internals/room-log-protocol.md#temporary-logs). It counts the members itself, because in a cluster their room
// may be at another node.
type temporaryLogs struct {
	store  *roomlog.Store
	stored *roomlog.Store // a room's log there replaces its temporary one
	budget *budget.Budget
	node   services.Node
	grace  time.Duration
	inUse  atomic.Bool // there are holds; may be read without the lock

	mu     sync.Mutex                             // is taken before the stores' locks
	holds  map[address.Address]map[hold]time.Time // by runtime: the time of each hold's last read
	counts map[string]int                         // by room
}

// A hold is one member's claim on the temporary log of a room.
type hold struct {
	room string
	id   uint64
}

// storeOf returns the store that has a room's log, or the lasting one if there is no log.
func (t *temporaryLogs) storeOf(room string) *roomlog.Store {
	if !t.inUse.Load() || !t.store.Has(room) {
		return t.stored
	}
	if t.stored.Has(room) {
		t.store.Delete(&roomwire.LogRequest{Room: room})
		return t.stored
	}
	return t.store
}

// append adds to the temporary log if the request has a hold and the room has no other log.
func (t *temporaryLogs) append(q *roomwire.LogRequest, user string, body []byte) (roomwire.LogAnswer, error) {
	if q.Hold == 0 || t.stored.Has(q.Room) {
		return t.stored.Append(q, user, body)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts[q.Room] == 0 { // nothing would end the log
		return roomwire.LogAnswer{}, roomlog.ErrLost
	}
	return t.store.Append(q, user, body)
}

// renew takes or confirms the hold of a read.
func (t *temporaryLogs) renew(runtime address.Address, h hold) error {
	if err := t.add(runtime, h); err != nil {
		return err
	}
	if _, connected := t.node.Prekey(runtime); !connected { // the socket has ended before the read was served
		t.connectionChanged(runtime, false)
	}
	return nil
}

func (t *temporaryLogs) add(runtime address.Address, h hold) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.holds[runtime][h]; !known {
		if err := t.budget.Reserve(budget.Clients, holdCost, len(t.holds[runtime])*holdCost); err != nil {
			return err
		}
		t.counts[h.room]++
		t.inUse.Store(true)
	}
	addNested(t.holds, runtime, h, time.Now())
	return nil
}

// connectionChanged ends the holds that a runtime does not renew within the grace period after losing its socket.
func (t *temporaryLogs) connectionChanged(runtime address.Address, connected bool) {
	if connected || !t.inUse.Load() {
		return
	}
	lost := time.Now()
	time.AfterFunc(t.grace, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		for h, renewed := range t.holds[runtime] {
			if !renewed.After(lost) {
				t.remove(runtime, h)
			}
		}
	})
}

func (t *temporaryLogs) release(runtime address.Address, h hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := t.holds[runtime][h]; known {
		t.remove(runtime, h)
	}
}

// close ends all holds, and so all logs.
func (t *temporaryLogs) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for runtime, holds := range t.holds {
		for h := range holds {
			t.remove(runtime, h)
		}
	}
}

// remove ends a hold. mu is held.
func (t *temporaryLogs) remove(runtime address.Address, h hold) {
	deleteNested(t.holds, runtime, h)
	t.budget.Release(budget.Clients, holdCost)
	t.counts[h.room]--
	if t.counts[h.room] == 0 {
		delete(t.counts, h.room)
		t.store.Delete(&roomwire.LogRequest{Room: h.room})
		t.inUse.Store(len(t.counts) > 0)
	}
}
