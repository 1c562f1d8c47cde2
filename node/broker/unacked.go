package broker

import (
	"time"

	"github.com/hyroute/hyroute/node/drops"
)

// unacked tracks deliveries until they are settled.
type unacked struct {
	q    *queue
	held int // by consumers
}

func newUnacked(q *queue) unacked { return unacked{q: q} }

func (u *unacked) count() int { return u.held }

// assign delivers a message without using credit.
func (u *unacked) assign(d *Delivery, c *consumer) {
	d.consumer = c
	recordDelivery(u.q, d, 0) // a crash marks it as redelivered, but does not use up an attempt
	d.Attempt++
	c.held.insert(d)
	c.countHeld(d, 1)
	u.held++
	u.q.gaps.taken(d.number)
	c.receiver.Deliver(d)
}

// settle ends a delivery, if a consumer still holds it. It returns the dead letter that results, if any.
func (u *unacked) settle(d *Delivery, how Outcome) *deadLetter {
	c := d.consumer
	if c == nil {
		return nil
	}
	u.takeBack(d)
	switch how {
	case Returned:
		return u.requeue(d, c, d.seen.Load())
	case Rejected:
		return u.q.failed.add(d)
	}
	u.q.capacity.release(d)
	u.q.broker.acknowledged.Add(1)
	return nil
}

// takeBack takes a delivery from the consumer that holds it.
func (u *unacked) takeBack(d *Delivery) {
	d.consumer.held.remove(d)
	d.consumer.countHeld(d, -1)
	d.consumer = nil
	u.held--
}

// requeue puts a delivery where it was, or returns it as a dead letter if it has no attempts left.
func (u *unacked) requeue(d *Delivery, from *consumer, tried bool) *deadLetter {
	q := u.q
	settings := &d.charge.quota.settings
	attempt := d.Attempt // whoever had it may still look at it
	if !tried {
		attempt--
	}
	if settings.Attempts > 0 && attempt >= settings.Attempts {
		return q.failed.add(d)
	}
	if !q.backlog.supersede(d) {
		q.capacity.discard(d, drops.Replaced)
		return nil
	}
	next := u.renew(d)
	if next.Attempt = attempt; d.WasDeclined() && !from.closed {
		from.exclude(next)
	}
	pause := max(u.backoffOf(d.Message, attempt, settings.Rest), time.Duration(d.leastRest.Load())*time.Millisecond)
	if tried && pause > 0 && !from.options.NoBackoff {
		recordDelivery(q, next, pause)
		q.backlog.backOff(next, pause)
	} else {
		recordDelivery(q, next, 0)
		q.backlog.add(next)
	}
	return nil
}

// renew moves a message to another delivery, so that who had this one cannot settle it for the next.
func (u *unacked) renew(d *Delivery) *Delivery {
	next := &Delivery{
		Message: d.Message, Matched: d.Matched, Attempt: d.Attempt, Again: d.Again || d.seen.Load(), Giver: u.q,
		number: d.number, since: d.since, charge: d.charge, decliners: d.decliners, stored: d.stored,
	}
	d.charge = charge{}
	return next
}

// maxBackoff is the longest backoff, as a multiple of the first.
const maxBackoff = 100

// backoffOf returns the pause before a redelivery. It doubles from the third failure, so that a short outage makes no
// dead letters. A message with a group or a last value has none, because later ones would overtake it.
func (u *unacked) backoffOf(m *Message, tries int, first time.Duration) time.Duration {
	if tries < 3 || first <= 0 || u.q.options.ordered(m) {
		return 0
	}
	return first * time.Duration(min(1<<min(tries-3, 16), maxBackoff))
}

// ReturnAfter is Return(true) for a message that must not come again before a pause of up to a day. It does nothing and
// reports false if the message cannot rest; the consumer can then keep it for that long.
func (d *Delivery) ReturnAfter(pause time.Duration) bool {
	if q, ok := d.Giver.(*queue); !ok || q.options.ordered(d.Message) {
		return false
	}
	d.leastRest.Store(uint32(min(pause, 24*time.Hour).Milliseconds()))
	d.Return(true)
	return true
}
