package queues

import (
	"maps"
	"sync"

	"github.com/hyroute/hyroute/runtime/message"
)

// maxReturnedGroups is the highest credit. An entry that has outlasted as many others has no follower left.
const maxReturnedGroups = 4096

// returnedGroups finds the deliveries that would overtake a failed one of their group. The node takes those back by
// itself.
type returnedGroups struct {
	mu      sync.Mutex
	last    map[string]returned // by group
	entries int                 // ever added
}

// returned is the last delivery of a group that was returned or skipped.
type returned struct {
	delivery uint64
	entry    int
}

func (r *returnedGroups) add(head *message.DestinationDelivery) {
	if head.Group == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last == nil {
		r.last = map[string]returned{}
	}
	r.entries++
	r.last[head.Group] = returned{head.Delivery, r.entries}
	if len(r.last) >= 2*maxReturnedGroups {
		maps.DeleteFunc(r.last, func(_ string, old returned) bool { return old.entry <= r.entries-maxReturnedGroups })
	}
}

// skips must be called for each delivery, in its group's order.
func (r *returnedGroups) skips(head *message.DestinationDelivery) bool {
	r.mu.Lock()
	last, found := r.last[head.Group]
	delete(r.last, head.Group)
	r.mu.Unlock()
	if !found || head.Follows != last.delivery {
		return false
	}
	r.add(head)
	return true
}
