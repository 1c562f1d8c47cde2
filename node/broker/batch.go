package broker

import (
	"errors"

	"github.com/hyroute/hyroute/runtime/address"
)

// Async is a Broker whose operations report their result through a callback, so that a caller can have many in flight
// while the broker stores them. Operations take effect, and report success, in call order. A refusal may be reported
// ahead of earlier operations.
//
// done is called exactly once, with no broker lock held, possibly before the method returns. It must not block.
type Async interface {
	// Commit performs all of a batch, or none of it.
	Commit(batch Batch, done func(error))
	// Apply changes addresses, queues or bindings.
	Apply(change Change, done func(error))
}

// A Batch is a transaction of sends and acknowledgements. Room that its settlements free is available to its sends.
type Batch struct {
	Sends       []*Message // each message goes to its To address
	Settlements []Settlement

	// Staged reports the result before a durable broker has stored the batch. The caller must call Sync before it
	// confirms the batch to a client.
	Staged bool
	// Record, if set, is called when a durable broker accepts the batch. Its changes to the journal are stored
	// atomically with the batch. It must not block. A send to a peer node can still fail afterwards.
	Record func()
}

// A Settlement ends a delivery. A Returned delivery counts as an attempt if it was Seen.
type Settlement struct {
	Delivery *Delivery
	Outcome  Outcome
}

// ErrSettled means that a batch settles a delivery which its consumer no longer holds.
var ErrSettled = errors.New("broker: the message was already acknowledged or returned to its queue")

// A Change is one of CreateAddress, DeleteAddress, Bind, Unbind and DeleteQueue.
type Change interface{ apply(b Broker) error }

type (
	// CreateAddress is the Change for Broker.Create.
	CreateAddress struct{ Address Address }
	// DeleteAddress is the Change for Broker.Delete.
	DeleteAddress struct{ Destination address.Destination }
	// DeleteQueue is the Change for Queue.Delete.
	DeleteQueue struct{ Queue Queue }
	// Bind is the Change for Queue.Bind. It fails if the memory budget is used up or the queue is deleted.
	Bind struct {
		Queue   Queue
		Binding Binding
	}
	// Unbind is the Change for Queue.Unbind. A missing binding is not an error.
	Unbind struct {
		Queue  Queue
		Filter string
	}
)

func (c CreateAddress) apply(b Broker) error { return b.Create(c.Address) }

func (c DeleteAddress) apply(b Broker) error {
	b.Delete(c.Destination)
	return nil
}

func (c DeleteQueue) apply(Broker) error {
	c.Queue.Delete()
	return nil
}

func (c Bind) apply(Broker) error {
	if q, ok := c.Queue.(*queue); ok {
		return q.bind(c.Binding, false)
	}
	c.Queue.Bind(c.Binding)
	return nil
}

func (c Unbind) apply(Broker) error {
	c.Queue.Unbind(c.Filter)
	return nil
}

// Commit commits a batch on any Broker. If b is not Async, Commit sends the messages first, and applies the settlements
// if that succeeded.
func Commit(b Broker, batch Batch, done func(error)) {
	if async, ok := b.(Async); ok {
		async.Commit(batch, done)
		return
	}
	var err error
	if len(batch.Sends) == 1 {
		err = b.Send(batch.Sends[0].To, batch.Sends[0])
	} else if len(batch.Sends) > 1 {
		err = b.SendAll(batch.Sends)
	}
	if err == nil {
		for _, s := range batch.Settlements {
			s.Delivery.Giver.Settle(s.Delivery, s.Outcome)
		}
	}
	done(err)
}

// Apply makes a change on any Broker.
func Apply(b Broker, change Change, done func(error)) {
	if async, ok := b.(Async); ok {
		async.Apply(change, done)
	} else {
		done(change.apply(b))
	}
}

// CommitWait calls Commit and waits for the result.
func CommitWait(b Broker, batch Batch) error {
	result := make(chan error, 1)
	Commit(b, batch, func(err error) { result <- err })
	return <-result
}

// ApplyWait calls Apply and waits for the result.
func ApplyWait(b Broker, change Change) error {
	result := make(chan error, 1)
	Apply(b, change, func(err error) { result <- err })
	return <-result
}
