package httpapi

import (
	"container/heap"
	"time"

	"github.com/hyroute/hyroute/node/internal/heapof"
)

// A share holds the outcomes of one user, in the order in which their calls ended.
type share struct {
	outcomes []*outcome
	cost     int
	index    int
}

// shares groups outcomes by user, and orders the users by the memory that their outcomes take. The zero value is empty.
type shares struct {
	byUser  map[string]*share
	largest heapof.Items[*share]
	cost    int
}

func (s *shares) add(o *outcome) {
	own := s.byUser[o.user]
	if own == nil {
		if s.byUser == nil {
			s.byUser = map[string]*share{}
		}
		own = &share{}
		s.byUser[o.user] = own
		heap.Push(&s.largest, own)
	}
	own.outcomes = append(own.outcomes, o)
	own.cost += o.cost()
	s.cost += o.cost()
	heap.Fix(&s.largest, own.index)
}

func (s *shares) takeFromLargest() *outcome { return s.takeOldest(s.largest[0]) }

func (s *shares) takeExpired(now time.Time) (expired []*outcome) {
	for _, own := range s.byUser {
		for len(own.outcomes) > 0 && now.After(own.outcomes[0].expires) {
			expired = append(expired, s.takeOldest(own))
		}
	}
	return expired
}

func (s *shares) takeOldest(own *share) *outcome {
	o := own.outcomes[0]
	own.outcomes[0] = nil
	own.outcomes = own.outcomes[1:]
	own.cost -= o.cost()
	s.cost -= o.cost()
	if len(own.outcomes) > 0 {
		heap.Fix(&s.largest, own.index)
	} else {
		heap.Remove(&s.largest, own.index)
		delete(s.byUser, o.user)
	}
	return o
}

// Before implements heapof.Item.
func (s *share) Before(other *share) bool { return s.cost > other.cost }

// SetIndex implements heapof.Item.
func (s *share) SetIndex(index int) { s.index = index }
