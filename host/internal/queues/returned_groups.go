package queues

import (
	"maps"
	"sync"

	"github.com/hyroute/hyroute/runtime/message"
)

// maxReturnedGroups equals the highest possible credit. Once that many newer entries exist, no prefetched delivery can
// still follow an entry, so the entry may be deleted.
const maxReturnedGroups = 4096

// returnedGroups detects deliveries that must be skipped, because they would overtake a returned delivery of the same
// message group. The node requeues the skipped deliveries without being asked.
type returnedGroups struct {
	mu      sync.Mutex
	last    map[string]returned // by group
	entries int                 // number of entries ever added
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

// skips reports whether the delivery directly follows one that was returned or skipped. It must be called for every
// delivery, in the order of its group.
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
