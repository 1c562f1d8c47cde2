package events

import (
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// An outbox numbers events and commits them to the broker. One goroutine uses it.
type outbox struct {
	broker broker.Broker
	syntax address.Syntax

	sequence int64          // of the last event
	stored   *journal.Entry // the stored sequence, needed because the next owner's clock may be behind
}

// publish commits a prefix of events, halving it until the broker accepts it, and returns its length. It returns an
// error only if no event could be committed.
func (o *outbox) publish(events []event, now time.Time) (n int, err error) {
	first := max(o.sequence+1, now.UnixMicro()) // the clock keeps it ascending on a node without storage
	messages := make([]*broker.Message, len(events))
	for i := range events {
		messages[i] = events[i].message(first+int64(i), now, o.syntax)
	}
	for n = len(events); n > 0; n /= 2 {
		if err = o.commit(events[:n], messages[:n], first+int64(n-1)); err == nil {
			break
		}
	}
	return n, err
}

func (o *outbox) commit(events []event, messages []*broker.Message, last int64) error {
	size := 0
	for _, m := range messages {
		size += len(m.Body) // an upper bound for the size of the event's state entry
	}
	admission := o.broker.Local().Admission()
	ticket, err := admission.Admit(journal.Request{Disk: size})
	if err != nil {
		return err
	}
	record := func() {
		o.sequence = last
		o.store(ticket)
		for _, e := range events {
			e.published(ticket)
		}
	}
	// The batch is staged, so an error means that nothing was recorded. The protocol front ends wait for the disk
	// before they deliver.
	err = broker.CommitWait(o.broker, broker.Batch{Sends: messages, Record: record, Staged: true})
	if err == nil && admission.Journal() == nil {
		record()
	}
	return err
}

func (o *outbox) store(ticket journal.Ticket) {
	o.stored = ticket.Set(o.stored, journal.Event, journal.Encoder{}.Uint(sequenceEntry).Int(o.sequence))
}
