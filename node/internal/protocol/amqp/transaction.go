package amqp

import (
	"cmp"
	"errors"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

const (
	transactionCost = 256 // bytes charged to the memory budget
	// unchargedTransactions is how many of a connection's transactions are exempt from the memory budget, so that a
	// client can acknowledge on a full node. JMS needs two: it declares the next while it discharges the previous one.
	unchargedTransactions = 2
)

// A transaction collects sends and acknowledgements for one broker commit.
type transaction struct {
	connection *connection
	owner      *producerLink
	id         string
	accepted   codec.Value // the encoded delivery state that accepts a transfer in this transaction

	sends            []send
	acknowledgements []acknowledgement // the broker has charged for these deliveries
	hosts            []string          // the peer nodes that sends go to
	size             int
	paced            traffic // the sends, which count against the rate limits at the discharge
	failure          error   // if set, the transaction can only roll back
	discharged       bool
	aborted          bool // the client asked for a rollback
}

type acknowledgement struct {
	sentDelivery
	id      uint32
	outcome outcome
}

func (t *transaction) state(outcome codec.Value) codec.Value {
	return codec.Encode(&codec.TransactionalState{ID: []byte(t.id), Outcome: outcome})
}

func (t *transaction) fail(err error) {
	if !t.discharged {
		t.failure = cmp.Or(t.failure, err)
	}
}

func (t *transaction) addSend(s send) error {
	c := t.connection
	cost := s.cost()
	if t.discharged { // discharged between two frames of the message
		return errUnknownTransaction
	}
	if limit := c.server.transactionSize(); c.transactions.size+cost > limit {
		return errorf(codec.ResourceLimitExceeded,
			"uncommitted messages exceed limits.transactionSize (%d bytes)", limit)
	}
	if err := c.account.Reserve(cost); err != nil {
		return err
	}
	if host := s.message.To.Host; host != "" && !slices.Contains(t.hosts, host) {
		t.hosts = append(t.hosts, host)
	}
	t.sends = append(t.sends, s)
	t.size += cost
	c.transactions.size += cost
	return nil
}

func (t *transaction) addAcknowledgement(a acknowledgement) {
	a.link.uncommitted++
	t.acknowledgements = append(t.acknowledgements, a)
}

// awaitedHosts returns the peer nodes that the discharge waits for. A rollback waits for none.
func (t *transaction) awaitedHosts() []string {
	if t.aborted || t.failure != nil {
		return nil
	}
	return t.hosts
}

// commit makes one attempt to commit. It commits nothing if the transaction is aborted or has failed.
func (t *transaction) commit() error {
	if t.aborted {
		return nil
	}
	if t.failure != nil || len(t.sends)+len(t.acknowledgements) == 0 {
		return t.failure
	}
	return retryIfSwept(t.commitBatch)
}

func (t *transaction) commitBatch(resolveAgain bool) error {
	c := t.connection
	batch := broker.Batch{Sends: make([]*broker.Message, 0, len(t.sends)), Staged: true}
	for _, s := range t.sends {
		if err := s.address(c.addresses, resolveAgain); err != nil {
			return err
		}
		batch.Sends = append(batch.Sends, s.message)
	}
	for _, a := range t.acknowledgements {
		batch.Settlements = append(batch.Settlements, a.outcome.settlement(a.delivery))
	}
	return t.submit(batch)
}

// submit passes the batch to the broker. With hosts, it runs as a peer task.
func (t *transaction) submit(batch broker.Batch) (err error) {
	c := t.connection
	if len(t.hosts) == 0 {
		return broker.CommitWait(c.server.Broker, batch)
	}
	c.peers.unlocked(func() { err = broker.CommitWait(c.server.Broker, batch) })
	return err
}

// finish ends the transaction with the result of commit, and returns the error for the client.
func (t *transaction) finish(err error) error {
	t.end(err == nil && !t.aborted)
	// Qpid JMS reports a commit refused with TransactionRollback as in doubt, and any other refusal as rolled back.
	switch doubt, jms := errors.Is(err, broker.ErrDoubt), t.connection.jms; {
	case doubt && jms:
		return errorf(codec.TransactionRollback, "%v", err)
	case err == nil, doubt, jms:
		return err
	}
	return errorf(codec.TransactionRollback, "the transaction was rolled back: %v", err)
}

func (t *transaction) end(committed bool) {
	c := t.connection
	var returned []broker.Settlement
	for _, a := range t.acknowledgements {
		held := a.link.session.unsettled.discharge(a, committed)
		if !committed && !held {
			returned = append(returned, failed.settlement(a.delivery))
		}
	}
	// Return the messages in one commit, so that other consumers get them in order. The commit fails if the consumer no
	// longer holds one of them.
	batch := broker.Batch{Settlements: returned, Staged: true}
	if len(returned) > 0 {
		if err := broker.CommitWait(c.server.Broker, batch); err != nil {
			for _, s := range returned {
				s.Delivery.Return(true)
			}
		}
	}
	for _, a := range t.acknowledgements {
		a.link.uncommitted--
		a.link.closeIfDone()
	}
	c.transactions.size -= t.size
	c.account.Release(t.size + c.transactions.lastCost())
	c.transactions.unfinished--
	t.sends = nil
	t.acknowledgements = nil
}
