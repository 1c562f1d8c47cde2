package broker

import (
	"slices"

	"github.com/hyroute/hyroute/node/internal/jobblame"
)

// Suspicion counts how often the message was jobblame.Suspected. A restart of the broker forgets that.
func (d *Delivery) Suspicion() int { return int(d.suspicion) }

// CloseWithBlame is Consumer.Close for a caller who knows more than which deliveries were Seen. blame runs under the
// queue's lock. A consumer of another node's queue is closed as usual.
func CloseWithBlame(c Consumer, blame func(*Delivery) jobblame.Blame) {
	if local, ok := c.(*consumer); ok {
		local.close(blame)
	} else {
		c.Close()
	}
}

// blameFirstSeen is the blame for a consumer that handles its messages one at a time, and settles each at once.
func blameFirstSeen(held []*Delivery) func(*Delivery) jobblame.Blame {
	first := slices.IndexFunc(held, (*Delivery).WasSeen)
	return func(d *Delivery) jobblame.Blame {
		if first >= 0 && d == held[first] {
			return jobblame.Blamed
		}
		return jobblame.None
	}
}
