package amqp

import (
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

type testTransaction struct {
	*client
	coordinator uint32
	id          []byte
}

func control(body codec.Composite) []byte { return section(codec.TypeValue, codec.Encode(body)) }

func (c *client) declare() testTransaction {
	handle := c.attach(codec.Attach{Target: localCoordinator}).Handle
	c.transfer(codec.Transfer{Handle: handle}, control(&codec.Declare{}))
	var d codec.Declared
	equal(c.node, codec.Decode(c.outcome(), &d), nil)
	return testTransaction{c, handle, d.ID}
}

func (t testTransaction) accepted() codec.Value {
	return codec.Encode(&codec.TransactionalState{ID: t.id, Outcome: codec.Accepted})
}

func (t testTransaction) post(to, body string) {
	state := codec.Encode(&codec.TransactionalState{ID: t.id})
	t.transfer(codec.Transfer{Handle: t.producer(to), State: state}, text(body))
}

func (t testTransaction) discharge(fail bool) {
	t.transfer(codec.Transfer{Handle: t.coordinator}, control(&codec.Discharge{ID: t.id, Fail: fail}))
}

func TestTransactionIsAllOrNothing(t *testing.T) {
	const config = "addressSettings: [{match: full, maxMessages: 1}]\nlimits: {transactionSize: 64KiB}"
	for name, end := range map[string]func(tx testTransaction){
		"commit":           func(tx testTransaction) { tx.discharge(false) },
		"rollback":         func(tx testTransaction) { tx.discharge(true) },
		"lost connection":  func(tx testTransaction) { tx.conn.Close() },
		"lost coordinator": func(tx testTransaction) { tx.detach(tx.coordinator, true) },
		"full queue": func(tx testTransaction) {
			tx.publish("full", "m")
			tx.post("full", "m")
			tx.expectAccepted()
			tx.discharge(false)
			time.Sleep(backpressure.Patience)
			tx.expectRejected(codec.TransactionRollback, "maxMessages")
		},
		"refused send": func(tx testTransaction) {
			tx.post("out", strings.Repeat("x", 64<<10))
			tx.expectRejected(codec.ResourceLimitExceeded, "limits.transactionSize")
			tx.discharge(false)
			tx.expectRejected(codec.TransactionRollback, "limits.transactionSize")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, config, func(n *node) {
				tx, watcher := n.connect().declare(), n.connect()
				tx.publish("in", "job")
				handle := tx.consumer("in", 1)
				tx.settle(tx.receive("job"), tx.accepted())
				tx.detach(handle, true) // the acknowledgement outlives its link
				tx.post("out", "result")
				tx.expectAccepted()
				watcher.consumer("in", 5)
				watcher.consumer("out", 5)
				watcher.expectNothing()
				if end(tx); name == "commit" {
					watcher.receive("result")
				} else {
					equal(n, watcher.receive("job").Header.DeliveryCount, 1)
				}
				watcher.expectNothing()
				equal(n, n.Broker.Stats().Consumers, 2)
			})
		})
	}
}

func TestRollbackLeavesAnUnsettledDeliveryWithTheClient(t *testing.T) {
	withNode(t, "", func(n *node) {
		c := n.connect()
		c.publish("q", "m")
		c.consumer("q", 5)
		c.receive("m")
		for _, fail := range []bool{true, false} {
			equal(n, n.Broker.Stats().Unacknowledged, 1)
			tx := c.declare()
			c.send(&codec.Disposition{Receiver: true, State: tx.accepted()})
			tx.discharge(fail)
			c.expectAccepted()
		}
		c.expectAccepted() // the commit settles both the delivery and the discharge
		equal(n, n.Broker.Stats().Acknowledged, 1)
	})
}

func TestForeignAndDistributedTransactionsAreRefused(t *testing.T) {
	withNode(t, "", func(n *node) {
		tx := n.connect().declare()
		tx.transfer(codec.Transfer{}, control(&codec.Declare{GlobalID: codec.NewString("xid")}))
		tx.expectRejected(codec.NotImplemented, "XA")
		tx.client = n.connect()
		tx.post("q", "m")
		tx.expectRejected(codec.TransactionUnknownID, "not open")
	})
}
