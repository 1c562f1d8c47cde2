package broker

import "slices"

// A Blame says what part an unsettled message had in the end of its consumer.
type Blame uint8

// The values of Blame.
const (
	NoBlame   Blame = iota
	Suspected       // it is one of several that may have crashed the consumer; its Suspicion rises
	Blamed          // the delivery counts as a failed attempt
)

// MaxSuspicion is the highest Delivery.Suspicion.
const MaxSuspicion = 7

// Suspicion counts how often the message was Suspected. A restart of the broker forgets that.
func (d *Delivery) Suspicion() int { return int(d.suspicion) }

// CloseWithBlame is Consumer.Close for a caller who knows more than which deliveries were Seen. blame runs under the
// queue's lock. A consumer of another node's queue is closed as usual.
func CloseWithBlame(c Consumer, blame func(*Delivery) Blame) {
	if local, ok := c.(*consumer); ok {
		local.close(blame)
	} else {
		c.Close()
	}
}

// blameFirstSeen is the blame for a consumer that handles its messages one at a time, and settles each at once.
func blameFirstSeen(held []*Delivery) func(*Delivery) Blame {
	first := slices.IndexFunc(held, (*Delivery).WasSeen)
	return func(d *Delivery) Blame {
		if first >= 0 && d == held[first] {
			return Blamed
		}
		return NoBlame
	}
}
