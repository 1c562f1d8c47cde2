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
func (cons *consumer) follows(m *broker.Message) uint64 {
	if !cons.recalls {
		return 0
	}
	return cons.sent.last(m)
}

// takeFollowers takes back the later deliveries in the group of a failed delivery, and returns them in order. If the
// failed delivery has a group, nothing more is delivered until the next grant.
func (cons *consumer) takeFollowers(failed uint64) (followers []*broker.Delivery) {
	cons.mu.Lock()
	d := cons.sentDelivery(failed)
	cons.mu.Unlock()
	if d == nil || d.Message.Group == "" || !cons.recalls {
		return nil
	}
	revoked := broker.Revoke(cons.source, math.MaxInt)
	cons.mu.Lock()
	defer cons.mu.Unlock()
	cons.credit -= revoked
	var numbers []uint64
	for n, other := range cons.pending {
		if n > failed && other.Message.Group == d.Message.Group {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	for _, n := range numbers {
		if sent := cons.sentDelivery(n); sent != nil {
			cons.sent.count(sent.Message, -1)
		}
		followers = append(followers, cons.pending[n])
		delete(cons.pending, n)
	}
	cons.unsent = slices.DeleteFunc(cons.unsent, func(n uint64) bool { return cons.pending[n] == nil })
	cons.sent.setLast(d.Message, 0) // an earlier one may still be unsettled
	return followers
}
