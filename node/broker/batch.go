package broker

import (
	"errors"
)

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

// CommitWait calls Commit and waits for the result.
func CommitWait(b Broker, batch Batch) error {
	result := make(chan error, 1)
	b.Commit(batch, func(err error) { result <- err })
	return <-result
}
