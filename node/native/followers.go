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
func (x *consumer) follows(m *broker.Message) uint64 {
	if !x.recalls {
		return 0
	}
	return x.sent.last(m)
}

// takeFollowers takes back the later deliveries in the group of a failed delivery, and returns them in order. If the
// failed delivery has a group, nothing more is delivered until the next grant.
func (x *consumer) takeFollowers(failed uint64) (followers []*broker.Delivery) {
	x.mu.Lock()
	d := x.sentDelivery(failed)
	x.mu.Unlock()
	if d == nil || d.Message.Group == "" || !x.recalls {
		return nil
	}
	revoked := broker.Revoke(x.taker, math.MaxInt)
	x.mu.Lock()
	defer x.mu.Unlock()
	x.credit -= revoked
	var numbers []uint64
	for n, other := range x.pending {
		if n > failed && other.Message.Group == d.Message.Group {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	for _, n := range numbers {
		if sent := x.sentDelivery(n); sent != nil {
			x.sent.count(sent.Message, -1)
		}
		followers = append(followers, x.pending[n])
		delete(x.pending, n)
	}
	x.unsent = slices.DeleteFunc(x.unsent, func(n uint64) bool { return x.pending[n] == nil })
	x.sent.setLast(d.Message, 0) // an earlier one may still be unsettled
	return followers
}
