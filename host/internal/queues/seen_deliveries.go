package queues

import (
	"slices"
	"sync"

	"github.com/hyroute/hyroute/runtime/message"
)

// maxSkipped equals the highest possible credit.
const maxSkipped = 4096

// seenDeliveries recognizes the deliveries that the node repeats after an outage.
type seenDeliveries struct {
	mu          sync.Mutex
	epoch, last uint64
	skipped     []uint64 // a session may give up on one delivery, and still pass on the next
}

// add reports whether a delivery is new.
func (s *seenDeliveries) add(head *message.DestinationDelivery) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if head.Epoch == 0 || head.Delivery <= head.Epoch { // a node that repeats deliveries numbers them from its epoch
		return true
	}
	if head.Epoch != s.epoch {
		s.epoch = head.Epoch
		s.last = head.Epoch
		s.skipped = nil
	}
	n := head.Delivery
	if n <= s.last {
		at, isNew := slices.BinarySearch(s.skipped, n)
		if isNew {
			s.skipped = slices.Delete(s.skipped, at, at+1)
		}
		return isNew
	}
	if n-s.last > numberGap/2 { // the numbers between were given back
		s.last = n - 1
	}
	for gap := min(n-s.last-1, maxSkipped); gap > 0; gap-- {
		s.skipped = append(s.skipped, n-gap)
	}
	s.skipped = s.skipped[max(len(s.skipped)-maxSkipped, 0):]
	s.last = n
	return true
}
