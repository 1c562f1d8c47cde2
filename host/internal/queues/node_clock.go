package queues

import (
	"sync"
	"time"

	"github.com/hyroute/hyroute/runtime/message"
)

// maxClockError is how far a nodeClock may have drifted before a message near its expiry needs a new reading.
const maxClockError = 200 * time.Millisecond

// A nodeClock tells the earliest time that it can be at the node, so that no message expires too soon.
type nodeClock struct {
	mu             sync.Mutex
	reading        int64 // see message.DestinationAnswer.Clock
	readAt         time.Time
	epoch, checked uint64 // of the reading, and of the last delivery that asked for one
}

// set takes an answer. One that was held up on its way does not set the clock back.
func (n *nodeClock) set(answer *message.DestinationAnswer, asked, now time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	reading := answer.Clock
	if answer.Epoch == n.epoch {
		reading = min(max(reading, n.earliest(now)), reading+now.Sub(asked).Milliseconds())
	}
	n.reading = reading
	n.readAt = now
	n.epoch = answer.Epoch
}

// earliest needs mu.
func (n *nodeClock) earliest(now time.Time) int64 {
	elapsed := now.Sub(n.readAt)
	return n.reading + (elapsed - elapsed/maxDrift).Milliseconds()
}

func (n *nodeClock) hasPassed(expires int64, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.earliest(now) > expires
}

// needsReading reports whether only a new answer can tell if a delivery has expired.
func (n *nodeClock) needsReading(head *message.DestinationDelivery, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if head.Epoch != n.epoch && head.Epoch != n.checked { // it may be from another node
		n.checked = head.Epoch
		return true
	}
	elapsed := now.Sub(n.readAt)
	slept := max(now.Round(0).Sub(n.readAt)-elapsed, 0) // the monotonic clock stops while the computer sleeps
	doubt := 2*elapsed/maxDrift + slept
	left := head.Expires - n.earliest(now)
	return doubt > maxClockError && left >= 0 && left < doubt.Milliseconds()
}

// hasExpired reports whether a delivery's time to live has passed. It may ask the node.
func (c *Consumer) hasExpired(head *message.DestinationDelivery) bool {
	if head.Expires == 0 {
		return false
	}
	unsure := c.clock.needsReading(head, c.client.port.Now())
	if unsure {
		_ = c.lease.renew(c.ctx) // after a failure the old reading decides
	}
	return c.clock.hasPassed(head.Expires, c.client.port.Now())
}

// skipExpired tells the node that no handler gets a delivery.
func (c *Consumer) skipExpired(delivery uint64) {
	c.tell(&message.DestinationRequest{Do: "return", Delivery: delivery, Expired: true})
}

// tell repeats a request until the queue owner has it, and does not wait. A topic service gets it once.
func (c *Consumer) tell(request *message.DestinationRequest) {
	request.To = c.endpoint.Address()
	if c.service.Load() != nil { // its node may be gone for good
		c.post(request, func() {})
		return
	}
	c.client.work.Update(func() { c.client.acks++ })
	c.client.acknowledge(c.client.outgoing(request), func() {})
}
