package broker

import (
	"math"
	"strings"
	"time"
	"weak"
)

// A Claim identifies a message that a consumer has lost, although its handler may still finish. It keeps neither the
// message nor its queue in memory. The zero Claim matches nothing.
type Claim struct {
	queue             weak.Pointer[queue]
	number, since     uint64
	priority, attempt int
	orderKey          string
}

// Claim returns the claim to a delivery that is not yet settled.
func (d *Delivery) Claim() Claim {
	q, isLocal := d.Giver.(*queue)
	if !isLocal {
		return Claim{}
	}
	return Claim{weak.Make(q), d.number, d.since, d.Message.Priority(), d.Attempt, strings.Clone(d.Message.OrderKey())}
}

// A withdrawer is a Receiver that can drop a delivery which it has not passed on. Withdraw is called like Deliver.
type withdrawer interface{ Withdraw(*Delivery) }

// Accept acknowledges the message if it is still in its queue, even if another consumer holds it.
func (cl Claim) Accept() {
	q := cl.queue.Value()
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if d := cl.waiting(q); d != nil {
		q.backlog.take(d)
		q.unacked.accept(d)
	} else if d := cl.held(q); d != nil {
		holder, tells := d.consumer.receiver.(withdrawer)
		q.unacked.settle(d, Accepted)
		if tells {
			holder.Withdraw(d)
		}
	}
	q.loader.settled()
	q.dispatcher.update()
}

// Resume gives the message to a new consumer of its queue, in place of the one that lost it. It uses no credit, and
// does not call the receiver. It returns nil unless the message is waiting, and the consumer may have its group.
func (cl Claim) Resume(successor Consumer) *Delivery {
	c, isLocal := successor.(*consumer)
	if !isLocal || cl.queue.Value() != c.queue {
		return nil
	}
	q := c.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	d := cl.waiting(q)
	if d == nil || c.closed || c.standsBy() {
		return nil
	}
	assigned := q.dispatcher.groupConsumer(d)
	if assigned != nil && assigned != c {
		return nil
	}
	q.backlog.take(d)
	if assigned == nil {
		q.dispatcher.assignGroup(d, c)
	}
	d.resumed = true
	d.Attempt = cl.attempt - 1 // it is still the same attempt
	d.suspicion = 0
	d.Seen()
	q.unacked.hold(d, c)
	return d
}

// waiting finds the message in the backlog. The queue's lock is held, and may be released to read from the disk.
func (cl Claim) waiting(q *queue) *Delivery {
	var at Position
	for priority := range at {
		at[priority] = math.MaxUint64
	}
	at[cl.priority] = cl.number - 1
	for {
		switch d := q.backlog.firstUnreadWithKey(cl.orderKey, &at); {
		case d == nil || d.number != cl.number:
			return nil
		case d.page != nil:
			if err := q.loader.load(d, false); err != nil { // the journal has stopped
				return nil
			}
		case cl.matches(d) && !d.Message.expired(time.Now()):
			return d
		default:
			return nil
		}
	}
}

func (cl Claim) held(q *queue) *Delivery {
	for c := range q.consumers.all() {
		if c.held.count == 0 {
			continue
		}
		if d := c.held.level(cl.priority).after(cl.number - 1); cl.matches(d) {
			return d
		}
	}
	return nil
}

// matches also compares since, because a newer last value takes over the number.
func (cl Claim) matches(d *Delivery) bool {
	return d != nil && d.number == cl.number && d.since == cl.since
}
