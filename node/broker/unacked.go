package broker

import (
	"time"

	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/jobblame"
)

// unacked tracks deliveries until they are settled.
type unacked struct {
	q    *queue
	held int // the number of deliveries that consumers hold
}

func newUnacked(q *queue) unacked { return unacked{q: q} }

func (u *unacked) count() int { return u.held }

// assign delivers a message without using credit.
func (u *unacked) assign(d *Delivery, c *consumer) {
	u.hold(d, c)
	c.receiver.Deliver(d)
	if c.options.Flusher != nil {
		u.q.offering.flushLater(c.options.Flusher)
	}
}

// hold makes a consumer the holder of a message.
func (u *unacked) hold(d *Delivery, c *consumer) {
	d.consumer = c
	d.charge.heldSince = tickOf(time.Now())
	recordDelivery(u.q, d, 0) // after a crash the message is marked as redelivered, but keeps this attempt
	d.Attempt++
	c.held.insert(d)
	c.countHeld(d, 1)
	u.held++
	u.q.gaps.taken(d.number)
}

// settle ends a delivery, if a consumer still holds it. It returns the dead letter that results, if any.
func (u *unacked) settle(d *Delivery, how Outcome) *deadLetter {
	c := d.consumer
	if c == nil {
		return nil
	}
	u.takeBack(d)
	switch {
	case how == Returned && d.WasSeen():
		return u.requeue(d, c, jobblame.Blamed)
	case how == Returned:
		return u.requeue(d, c, jobblame.None)
	case how == Rejected:
		return u.q.failed.add(d, Rejected)
	}
	u.accept(d)
	return nil
}

// accept removes a message that is in none of the queue's lists.
func (u *unacked) accept(d *Delivery) {
	u.q.cursor.settle(d, true)
	u.q.capacity.free(d)
	u.q.resources.acknowledged.Add(1)
}

// takeBack takes a delivery from the consumer that holds it.
func (u *unacked) takeBack(d *Delivery) {
	d.consumer.held.remove(d)
	d.consumer.countHeld(d, -1)
	d.consumer = nil
	u.held--
}

// requeue puts a message back at its position in the queue. If the message has no attempts left, requeue returns the
// resulting dead letter, if any.
func (u *unacked) requeue(d *Delivery, from *consumer, blame jobblame.Blame) *deadLetter {
	tried := blame == jobblame.Blamed
	q := u.q
	settings := &d.charge.limits.settings
	attempt := d.Attempt // d.Attempt must not change, because the previous consumer may still read it
	if !tried {
		attempt--
	}
	if settings.Attempts > 0 && attempt >= settings.Attempts || d.WasSeen() && q.deliversOnce(d) {
		return q.failed.add(d, Returned)
	}
	if !q.backlog.supersede(d) {
		q.capacity.discard(d, drops.Replaced)
		return nil
	}
	next := u.renew(d)
	next.Attempt = attempt
	if d.WasDeclined() && !from.closed {
		from.exclude(next)
	}
	if blame == jobblame.Suspected {
		next.suspicion = min(next.suspicion+1, jobblame.MaxSuspicion)
	}
	pause := time.Duration(0)
	if !from.options.NoBackoff && !(from.options.PausesItself && q.options.ordered(d.Message)) {
		pause = time.Duration(d.minBackoff.Load()) * time.Millisecond
		if tried {
			pause = max(pause, backoffOf(attempt, settings.Rest))
		}
	}
	if pause > 0 && d.Message.Group == "" {
		recordDelivery(q, next, pause)
		q.backlog.backOff(next, pause)
		return nil
	}
	if pause > 0 && !from.closed { // later messages of the group would overtake one in backoff
		from.pauseGroup(d.Message.Group, pause)
	}
	recordDelivery(q, next, 0)
	q.backlog.add(next)
	return nil
}

// deliversOnce reports whether a message that a consumer may have begun must be given up, even if the end of
// that consumer was not its fault. A subscription that ends with its consumer has nobody to deliver it to again.
func (q *queue) deliversOnce(d *Delivery) bool {
	settings := &d.charge.limits.settings
	if settings.Attempts != 1 || q.volatile && !q.shared {
		return false
	}
	return keyOf(settings.DeadLetter) != keyOf(q.destination) // a dead-letter queue would have to discard it
}

// renew moves a message to a new Delivery, so that the previous consumer cannot settle the next attempt through d.
func (u *unacked) renew(d *Delivery) *Delivery {
	next := &Delivery{
		Message: d.Message, Matched: d.Matched, Attempt: d.Attempt, Again: d.Again || d.WasSeen(), Giver: u.q,
		number: d.number, since: d.since, charge: d.charge, decliners: d.decliners, stored: d.stored,
		suspicion: d.suspicion, position: d.position,
	}
	d.charge = charge{}
	return next
}

// maxBackoff is the longest backoff, as a multiple of the first.
const maxBackoff = 100

// backoffOf returns the pause before a redelivery. The pause starts at the third failure and then doubles, so that a
// short outage causes no dead letters.
func backoffOf(tries int, first time.Duration) time.Duration {
	if tries < 3 || first <= 0 {
		return 0
	}
	return first * time.Duration(min(1<<min(tries-3, 16), maxBackoff))
}

// ReturnAfter is Return with a minimum pause before redelivery, capped at one day. A consumer with NoBackoff gets
// no pause. If the message must keep its order, or does not come from a local queue, ReturnAfter does nothing and
// reports false; the consumer can then hold the delivery for that long itself.
func (d *Delivery) ReturnAfter(tried bool, pause time.Duration) bool {
	if q, ok := d.Giver.(*queue); !ok || q.options.ordered(d.Message) {
		return false
	}
	d.minBackoff.Store(uint32(min(pause, 24*time.Hour).Milliseconds()))
	d.Return(tried)
	return true
}
