package stomp

import (
	"cmp"
	"errors"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
)

const (
	openTransactions = 64
	sendingSize      = 640      // bytes that an uncommitted SEND uses beyond its headers and body
	unchargedSize    = 4 << 10  // transaction bytes exempt from the budget, so that a client can ACK on a full node
	transactionSize  = 64 << 20 // default of limits.transactionSize, which covers all of a client's open transactions
)

// transaction collects sends and acknowledgements for one commit.
type transaction struct {
	sends            []sending
	acknowledgements []acknowledgement
	user             *destinations.User // whose permissions applied at BEGIN
	size             int
}

// sending is a message to send, with its SEND frame, from which the destination can be resolved again.
type sending struct {
	frame   *Frame
	message *broker.Message
	done    bool // already forwarded to a peer node, so a retry must skip the message
}

// transaction returns the transaction that the frame names, or nil if it names none. It charges size bytes to that
// transaction.
func (c *connection) transaction(f *Frame, size int) (*transaction, error) {
	name, ok := f.Get("transaction")
	if !ok {
		return nil, nil
	}
	t := c.transactions[name]
	if t == nil {
		return nil, faultf("TRANSACTION", "unknown transaction %q", name)
	}
	return t, c.grow(t, size)
}

func (c *connection) grow(t *transaction, size int) error {
	size += 64
	if limit := cmp.Or(c.server.Resolver.Limits().TransactionSize, transactionSize); c.held+size > limit {
		return faultf("TRANSACTION", "uncommitted frames exceed limits.transactionSize (%d bytes)", limit)
	}
	t.size += size
	c.held += size
	return c.account.Reserve(c.charged(size))
}

// charged returns how many of the last size bytes of the open transactions count against the memory budget.
func (c *connection) charged(size int) int { return min(size, max(c.held-unchargedSize, 0)) }

// transact handles BEGIN, COMMIT and ABORT.
func (c *connection) transact(f *Frame) error {
	name := f.Value("transaction")
	t := c.transactions[name]
	if f.Command == "BEGIN" {
		if name == "" || t != nil || len(c.transactions) == openTransactions {
			return faultf("TRANSACTION", "BEGIN needs an unused transaction name, and at most %d can be open",
				openTransactions)
		}
		if c.transactions == nil {
			c.transactions = map[string]*transaction{}
		}
		c.transactions[name] = &transaction{user: c.login.User()}
		return c.grow(c.transactions[name], len(name))
	}
	if t == nil {
		return faultf("TRANSACTION", "unknown transaction %q", name)
	}
	delete(c.transactions, name)
	defer c.account.Release(c.charged(t.size) + len(t.sends)*sendingSize)
	c.held -= t.size
	if f.Command == "ABORT" {
		return nil
	}
	return c.commit(t)
}

// commit applies a transaction in one broker commit. A failure ends the connection, which returns the messages that
// the transaction acknowledged.
func (c *connection) commit(t *transaction) error {
	var settlements []broker.Settlement
	credit := map[*subscription]int{}
	for _, a := range t.acknowledgements {
		if s := c.bySerial[a.subscription]; s != nil {
			for _, u := range s.take(a) {
				settlements = append(settlements, broker.Settlement{Delivery: u.delivery, Outcome: a.outcome})
				credit[s] += u.credit
			}
		}
	}
	if err := c.deliver(t.sends, settlements, t.user); err != nil {
		return err
	}
	for s, n := range credit {
		s.consumer.Grant(n)
	}
	return nil
}

// deliver commits the sends and settlements, atomically for this node's destinations. STOMP cannot refuse a message
// without disconnecting, so deliver waits for room in a full queue. user is the user for whom the destinations were
// resolved.
func (c *connection) deliver(all []sending, settlements []broker.Settlement, user *destinations.User) error {
	err := c.source.Retry(c.server.Patience, func() error { return c.try(all, settlements, user != c.login.User()) })
	if err != nil {
		return cmp.Or(c.source.Cause(), err)
	}
	return nil
}

// try makes one attempt to commit. It resolves the destination names again if stale is set, or if an address has been
// deleted since they were resolved.
func (c *connection) try(all []sending, settlements []broker.Settlement, stale bool) error {
	for again := stale; ; again = true {
		messages := make([]*broker.Message, 0, len(all))
		for i := range all {
			s := &all[i]
			if s.done {
				continue
			}
			if again {
				c.last = resolved{}
				r, err := c.target(s.frame)
				if err != nil {
					return err
				}
				s.message.To = r.to
				s.message.Mandatory = r.adopted
			}
			messages = append(messages, s.message)
		}
		var err error
		if len(messages) == 1 && len(settlements) == 0 && c.server.Broker.Local().Journal() == nil {
			err = c.server.Broker.SendAll(messages)
		} else {
			batch := broker.Batch{Sends: messages, Settlements: settlements, Staged: true}
			err = broker.CommitWait(c.server.Broker, batch)
		}
		for i := range all {
			all[i].done = all[i].done || all[i].message.To.Host != ""
		}
		if again || !errors.Is(err, broker.ErrNoAddress) {
			return err
		}
	}
}
