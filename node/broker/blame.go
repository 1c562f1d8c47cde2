package broker

import (
	"slices"

	"github.com/hyroute/hyroute/node/internal/jobblame"
)

// Suspicion counts how often the message was jobblame.Suspected. A restart of the broker forgets that.
func (d *Delivery) Suspicion() int { return int(d.suspicion) }

// CloseWithBlame implements Consumer.
func (c *consumer) CloseWithBlame(blame func(*Delivery) jobblame.Blame) { c.close(blame) }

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
