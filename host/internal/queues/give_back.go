package queues

import (
	"maps"
	"slices"
	"time"

	"github.com/hyroute/hyroute/runtime/message"
)

// numberGap exceeds the deliveries that can be on their way to a consumer.
const numberGap = 1 << 24

// A prefetch follows the deliveries of one epoch that wait for a handler. Client.work guards it.
type prefetch struct {
	patience       time.Duration // see message.DestinationAnswer
	epoch          uint64
	arrived, begun uint64 // the highest numbers
	givenBack      uint64 // no delivery up to this number may begin
	timing         bool
}

// hasGivenBack reports whether the node has taken a delivery back, or soon will.
func (p *prefetch) hasGivenBack(head *message.DestinationDelivery) bool {
	return head.Epoch == p.epoch && head.Delivery <= p.givenBack
}

func (c *Consumer) setPatience(ms int64) {
	c.client.work.Lock()
	defer c.client.work.Unlock()
	c.prefetch.patience = time.Duration(ms) * time.Millisecond
}

// noteWaiting records a delivery that has to wait for a handler.
func (c *Consumer) noteWaiting(head *message.DestinationDelivery) {
	c.client.work.Lock()
	defer c.client.work.Unlock()
	p := &c.prefetch
	if head.Epoch != p.epoch {
		*p = prefetch{patience: p.patience, epoch: head.Epoch, timing: p.timing}
	}
	p.arrived = head.Delivery
	c.watchPrefetch()
}

// watchPrefetch starts the timer for the latest delivery. Client.work is held.
func (c *Consumer) watchPrefetch() {
	p := &c.prefetch
	if p.timing || p.patience == 0 || p.arrived <= max(p.begun, p.givenBack) {
		return
	}
	p.timing = true
	watched := *p
	c.client.port.After(p.patience, func() { go c.checkPrefetch(watched.epoch, watched.arrived) })
}

// checkPrefetch gives back all that has not begun, if a delivery still waits because all handlers are busy.
func (c *Consumer) checkPrefetch(epoch, delivery uint64) {
	p := &c.prefetch
	var request *message.DestinationRequest
	c.client.work.Update(func() {
		p.timing = false
		switch {
		case p.patience == 0: // the consumer has moved to a node that takes nothing back
		case c.ctx.Err() != nil || c.workers.waiting() == 0:
		case epoch != p.epoch || p.begun >= delivery || c.handlers < c.concurrency:
			c.watchPrefetch()
		default:
			p.givenBack = p.arrived + numberGap
			running := slices.Collect(maps.Keys(c.unsettled))
			request = &message.DestinationRequest{Do: "return", Epoch: epoch, Through: p.givenBack, Running: running}
		}
	})
	if request != nil {
		c.tell(request)
	}
}
