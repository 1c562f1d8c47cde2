package broker

import (
	"strings"
	"unicode"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// DeadLetterReason is the header that says why a dead letter's last consumer gave up on it, if that is known.
const DeadLetterReason = "dead-letter-reason"

// MaxReason is the length in bytes to which a reason is truncated.
const MaxReason = 1024

// Explain records why the consumer is about to return or reject the message. If the message becomes a dead letter, the
// reason is its DeadLetterReason header.
func (d *Delivery) Explain(reason string) {
	reason = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) { // some protocols cannot carry control characters, and terminals obey them
			return ' '
		}
		return r
	}, reason[:min(len(reason), 2*MaxReason)])
	reason = strings.Clone(strings.TrimSpace(strings.ToValidUTF8(reason[:min(len(reason), MaxReason)], "")))
	d.reason.Store(&reason)
}

// Reason returns the sanitized reason from Explain, or "".
func (d *Delivery) Reason() string {
	if reason := d.reason.Load(); reason != nil {
		return *reason
	}
	return ""
}

// A SizeRefuser is a Giver with its own handling of a message that is too large for its consumer.
type SizeRefuser interface{ RefuseSize(d *Delivery) }

// TooLarge settles a delivery that its consumer's protocol or limits cannot carry, so that later ones can follow.
// The consumer does not get the message again.
func (d *Delivery) TooLarge(reason string) {
	d.Explain(reason)
	d.Unseen()
	d.Decline()
	if refuser, ok := d.Giver.(SizeRefuser); ok {
		refuser.RefuseSize(d)
	} else {
		d.Return(false)
	}
}

// RefuseSize implements SizeRefuser. The message goes to another consumer if there is one, and otherwise becomes a dead
// letter. Without a dead-letter address, a queue keeps the message for a later consumer, and a subscription drops it. A
// subscription also drops a copy whose delivery is not guaranteed.
func (q *queue) RefuseSize(d *Delivery) {
	q.mu.Lock()
	if d.consumer == nil {
		q.mu.Unlock()
		return
	}
	_, hasTarget := q.failed.target(d)
	how := Rejected
	switch subscription := q.destination == (address.Destination{}); {
	case q.consumers.hasOther(d), !hasTarget && !subscription:
		how = Returned
	case subscription && (!hasTarget || q.id == ID{} || q.transient || d.QoS() == 0 || d.Message.Stored):
		// Drop this copy: it has no dead-letter address, or its delivery is not guaranteed and a dead letter for each
		// subscriber would flood the dead-letter queue.
		q.unacked.takeBack(d)
		q.capacity.discard(d, drops.TooLarge)
	}
	q.mu.Unlock()
	q.Settle(d, how) // does nothing after a discard
}

// A decliner is an entry in the list of consumers that must not get a message again.
type decliner struct {
	serial uint64
	next   *decliner
}

const declinerCost = 16

// Decline marks a delivery so that, once it is returned, only other consumers get the message.
func (d *Delivery) Decline() { d.marks.Or(declinedMark) }

// WasDeclined reports whether Decline was called.
func (d *Delivery) WasDeclined() bool { return d.marks.Load()&declinedMark != 0 }

// exclude prevents this consumer from receiving a message that is about to be requeued.
func (c *consumer) exclude(d *Delivery) {
	d.decliners = (&decliner{c.serial, d.decliners})
	if !d.charge.lent {
		d.charge.cost += declinerCost
		c.queue.resources.budget.Charge(budget.Messages, declinerCost)
	}
	c.queue.consumers.startScan(c)
}

// wants reports whether the consumer would take a waiting message.
func (c *consumer) wants(d *Delivery) bool {
	for entry := d.decliners; entry != nil; entry = entry.next {
		if entry.serial == c.serial {
			return false
		}
	}
	return c.options.wants(d) || isNotice(d.Message, c.queue.resources.syntax)
}
