package native

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/node/internal/services"
	"github.com/hyroute/hyroute/runtime/address"
)

// recheckPause is the least time between two notices to a client, in case its new consumers keep ending.
const recheckPause = 4 * time.Second

// A recheck makes a client repeat its consume requests. It is safe for concurrent use.
type recheck struct {
	node    services.Node
	runtime address.Address

	mu     sync.Mutex
	due    bool
	sentAt time.Time
}

// request schedules a notice. It takes no lock of the broker or the node.
func (r *recheck) request() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.due {
		r.due = true
		time.AfterFunc(time.Until(r.sentAt.Add(recheckPause)), r.send)
	}
}

func (r *recheck) send() {
	r.mu.Lock()
	r.due = false
	r.sentAt = time.Now()
	r.mu.Unlock()
	r.node.Recheck(r.runtime)
}
