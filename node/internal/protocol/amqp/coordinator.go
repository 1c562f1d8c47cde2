package amqp

import (
	"strconv"

	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// maxTransactions limits a connection's open transactions. Each session can have one open while it declares the next.
const maxTransactions = 2 * (channelMax + 1)

var localCoordinator = codec.Encode(&codec.Coordinator{
	Capabilities: codec.NewSymbols("amqp:local-transactions", "amqp:multi-txns-per-ssn", "amqp:multi-ssns-per-txn"),
})

func openCoordinator(requested codec.Value) (codec.Value, error) {
	var c codec.Coordinator
	err := codec.Decode(requested, &c)
	if c.Capabilities.Has("amqp:distributed-transactions") && !c.Capabilities.Has("amqp:local-transactions") {
		err = errXA
	}
	return localCoordinator, err
}

// coordinate handles a declare or a discharge. Both pass through the backlog, which keeps their answers in order.
func coordinate(l *producerLink, r receipt, body codec.Value) error {
	all := &l.connection.transactions
	if body.Descriptor() == codec.TypeDeclare {
		t, err := all.declare(l, body)
		if err == nil {
			declared := codec.Encode(&codec.Declared{ID: []byte(t.id)})
			l.operations.add(operation{try: func() error { return nil }, done: func(error) { l.settle(r, declared) }})
		}
		return err
	}
	var d codec.Discharge
	if err := codec.Decode(body, &d); err != nil {
		return err
	}
	t, err := all.find(d.ID)
	if err != nil {
		return err
	}
	delete(all.open, t.id)
	t.discharged = true
	t.aborted = d.Fail
	l.operations.add(operation{
		hosts: t.awaitedHosts(), paced: t.paced, try: t.commit,
		done: func(err error) { l.answer(r, nil, t.finish(err)) },
	})
	return nil
}

// transactions holds the transactions of one connection.
type transactions struct {
	connection *connection
	open       map[string]*transaction
	serial     uint64
	size       int // total bytes of their uncommitted sends
	unfinished int // number that are open, or discharged and waiting to commit
}

// lastCost returns the memory budget charge for the most recently counted unfinished transaction.
func (all *transactions) lastCost() int {
	if all.unfinished <= unchargedTransactions {
		return 0
	}
	return transactionCost
}

func (all *transactions) declare(owner *producerLink, body codec.Value) (*transaction, error) {
	var d codec.Declare
	switch err := codec.Decode(body, &d); {
	case err != nil:
		return nil, err
	case !d.GlobalID.IsNull():
		return nil, errXA
	case len(all.open) >= maxTransactions:
		return nil, errorf(codec.ResourceLimitExceeded, "a connection can have %d open transactions", maxTransactions)
	case all.open == nil:
		all.open = map[string]*transaction{}
	}
	all.unfinished++
	if err := all.connection.account.Reserve(all.lastCost()); err != nil {
		all.unfinished--
		return nil, err
	}
	all.serial++
	t := &transaction{connection: all.connection, owner: owner, id: strconv.FormatUint(all.serial, 10)}
	t.accepted = t.state(codec.Accepted)
	all.open[t.id] = t
	return t, nil
}

var errUnknownTransaction = errorf(codec.TransactionUnknownID, "the transaction is not open on this connection")

func (all *transactions) find(id []byte) (*transaction, error) {
	if t := all.open[string(id)]; t != nil {
		return t, nil
	}
	return nil, errUnknownTransaction
}

// fromState returns the transaction and the outcome in a transactional-state.
func (all *transactions) fromState(v codec.Value) (t *transaction, outcome codec.Value, err error) {
	var state codec.TransactionalState
	if err = codec.Decode(v, &state); err == nil {
		t, err = all.find(state.ID)
	}
	return t, state.Outcome, err
}

// rollBackAll ends the transactions that a coordinator link declared.
func (all *transactions) rollBackAll(owner *producerLink) {
	for id, t := range all.open {
		if t.owner == owner {
			delete(all.open, id)
			t.discharged = true
			t.end(false)
		}
	}
}
