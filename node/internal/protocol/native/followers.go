package native

import (
	"math"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
)

// Each delivery names the previous unsettled delivery of its message group. When a handler fails, the client skips the
// later deliveries of that group that it has prefetched (the followers), and the node takes them back, so that they do
// not overtake the retry.

// follows returns the number of the delivery that the next one in a message's group must follow, or 0. mu is held.
func (s *sessionSender) follows(m *broker.Message) uint64 {
	if !s.cons.recalls {
		return 0
	}
	return s.sent.last(m)
}

// takeFollowers takes back the later deliveries in the group of a failed delivery, and returns them in order. If the
// failed delivery has a group, nothing more is delivered until the next grant.
func (s *sessionSender) takeFollowers(failed uint64) (followers []*broker.Delivery) {
	s.mu.Lock()
	d := s.sentDelivery(failed)
	s.mu.Unlock()
	if d == nil || d.Message.Group == "" || !s.cons.recalls {
		return nil
	}
	revoked := s.cons.source.Revoke(math.MaxInt)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit -= revoked
	var numbers []uint64
	for n, other := range s.pending {
		if n > failed && other.Message.Group == d.Message.Group {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	for _, n := range numbers {
		if sent := s.sentDelivery(n); sent != nil {
			s.sent.count(sent.Message, -1)
		}
		followers = append(followers, s.pending[n])
		delete(s.pending, n)
	}
	s.unsent = slices.DeleteFunc(s.unsent, func(n uint64) bool { return s.pending[n] == nil })
	s.sent.setLast(d.Message, 0) // an earlier one may still be unsettled
	return followers
}
