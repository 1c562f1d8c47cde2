package amqp

import (
	"cmp"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// An outcome is what a consumer decided about a message.
type outcome uint8

const (
	undecided outcome = iota
	accepted
	released   // requeued as if never delivered
	failed     // requeued, and counted as a delivery attempt
	rejected   // becomes a dead letter
	declined   // like released, but only for other consumers
	failedHere // like failed, but only for other consumers
)

var outcomeStates = [...]codec.Value{
	accepted: codec.Accepted, released: codec.Released,
	failed: codec.Encode(&codec.Modified{DeliveryFailed: true}), rejected: codec.Encode(&codec.Rejected{}),
	declined:   codec.Encode(&codec.Modified{UndeliverableHere: true}),
	failedHere: codec.Encode(&codec.Modified{UndeliverableHere: true, DeliveryFailed: true}),
}

func readOutcome(state codec.Value) (outcome, error) {
	switch kind := state.Descriptor(); {
	case kind == codec.TypeAccepted:
		return accepted, nil
	case kind == codec.TypeReleased:
		return released, nil
	case kind == codec.TypeRejected:
		return rejected, nil
	case kind == codec.TypeReceived, state.IsNull():
		return undecided, nil
	case kind != codec.TypeModified:
		return undecided, errorf(codec.DecodeError, "unknown delivery state 0x%x", uint64(kind))
	}
	var m codec.Modified
	switch err := codec.Decode(state, &m); {
	case err != nil:
		return undecided, err
	case m.UndeliverableHere && m.DeliveryFailed:
		return failedHere, nil
	case m.UndeliverableHere:
		return declined, nil
	case m.DeliveryFailed:
		return failed, nil
	}
	return released, nil
}

// readReason returns the error of a rejected outcome as text.
func readReason(state codec.Value) string {
	var r codec.Rejected
	var e codec.Error
	if codec.Decode(state, &r) != nil || r.Error.IsNull() || codec.Decode(r.Error, &e) != nil {
		return ""
	}
	if e.Description == "" {
		return e.Condition
	}
	return e.Condition + ": " + e.Description
}

func (o outcome) settlement(d *broker.Delivery) broker.Settlement {
	switch o {
	case accepted:
		return broker.Settlement{Delivery: d, Outcome: broker.Accepted}
	case rejected:
		return broker.Settlement{Delivery: d, Outcome: broker.Rejected}
	case failed, failedHere:
		d.Seen()
	}
	if o == declined || o == failedHere {
		d.Decline()
	}
	return broker.Settlement{Delivery: d, Outcome: broker.Returned}
}

func (o outcome) apply(d *broker.Delivery) { d.Giver.Settle(d, o.settlement(d).Outcome) }

type sentDelivery struct {
	link     *consumerLink
	delivery *broker.Delivery
	enlisted bool // an open transaction holds its outcome
}

// unsettled holds the deliveries of a session that the client has not settled.
type unsettled struct {
	session *session
	byID    deliveryTable
}

// A decision is what a disposition says about each of its deliveries.
type decision struct {
	outcome     outcome
	reason      string       // of a rejection
	transaction *transaction // may be nil
	settled     bool
}

// disposition applies the client's outcomes.
func (u *unsettled) disposition(f *frame) error {
	var d codec.Disposition
	if err := codec.DecodeDisposition(f.Body, &d); err != nil || !d.Receiver {
		return err // a sender's disposition is ignored: the node settles incoming deliveries itself
	}
	dec, err := u.readState(d.State)
	if err != nil {
		return sessionError{err}
	}
	dec.settled = d.Settled
	if dec.outcome == undecided && !dec.settled {
		return nil
	}
	span := d.Last.Or(d.First) - d.First
	if int32(span) < 0 {
		err := errorf(codec.InvalidField, "a disposition ends at %d, before its start at %d", d.Last.N, d.First)
		return sessionError{err}
	}
	if int(span) <= u.byID.len() {
		for i := range span + 1 {
			u.decide(d.First+i, dec)
		}
	} else {
		for _, i := range u.offsets(d.First, span) {
			u.decide(d.First+i, dec)
		}
	}
	if !dec.settled && dec.transaction == nil {
		u.session.send(&codec.Disposition{
			First: d.First, Last: d.Last, Settled: true, State: outcomeStates[dec.outcome],
		})
	}
	return nil
}

func (u *unsettled) readState(state codec.Value) (dec decision, err error) {
	if state.Descriptor() == codec.TypeTransactionalState {
		dec.transaction, state, err = u.session.connection.transactions.fromState(state)
	}
	// The client settles after the discharge. A delivery that is still unsettled by then was rolled back.
	if err == errUnknownTransaction {
		return decision{outcome: failed}, nil
	}
	if err == nil {
		dec.outcome, err = readOutcome(state)
	}
	if dec.outcome == rejected {
		dec.reason = readReason(state)
	}
	return dec, err
}

// offsets returns the sorted offsets from first of the unsettled deliveries in a range. It scans the table instead of
// the range, which may span billions of IDs.
func (u *unsettled) offsets(first, span uint32) (found []uint32) {
	for id := range u.byID.all {
		if id-first <= span {
			found = append(found, id-first)
		}
	}
	slices.Sort(found)
	return found
}

func (u *unsettled) decide(id uint32, dec decision) {
	sent, ok := u.byID.get(id)
	if !ok {
		return
	}
	if dec.reason != "" && !sent.enlisted {
		sent.delivery.Explain(dec.reason)
	}
	t := dec.transaction
	switch o := cmp.Or(dec.outcome, sent.link.source.defaultOutcome, released); {
	case sent.enlisted:
	case t != nil:
		sent.enlisted = true
		t.addAcknowledgement(acknowledgement{sent, id, o})
	default:
		o.apply(sent.delivery)
	}
	if dec.settled || t == nil {
		u.byID.delete(id)
	} else {
		u.byID.put(id, sent)
	}
}

// discharge reports whether the client had left a transactional outcome unsettled. A commit then settles the delivery,
// and a rollback leaves it with the client.
func (u *unsettled) discharge(a acknowledgement, committed bool) (held bool) {
	_, held = u.byID.get(a.id)
	if held && committed {
		u.byID.delete(a.id)
		u.session.send(&codec.Disposition{First: a.id, Settled: true, State: outcomeStates[a.outcome]})
	} else if held {
		u.byID.put(a.id, sentDelivery{link: a.link, delivery: a.delivery})
	}
	return held
}

// abandon forgets the unsettled deliveries of l, or of all links if l is nil. Closing the consumer then returns them to
// their queue.
func (u *unsettled) abandon(l *consumerLink, orderly bool) {
	for id, sent := range u.byID.all {
		if l != nil && sent.link != l {
			continue
		}
		u.byID.delete(id)
		// Before it closes, Qpid JMS settles the messages that the application saw. The rest were only prefetched.
		unseen := orderly && (u.session.connection.jms || sent.link.source.defaultOutcome == released)
		if !unseen {
			sent.delivery.Seen()
		}
	}
}
