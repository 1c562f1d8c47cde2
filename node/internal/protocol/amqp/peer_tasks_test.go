package amqp

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
)

const hangingQueue = "queue://hangs.example/far"

func withHangingPeer(t *testing.T, config string, test func(n *node, peer *protocoltest.HangingPeer)) {
	withNode(t, protocoltest.WithPeers+config, func(n *node) {
		peer := n.HangingPeer()
		n.server.Broker = peer
		defer peer.Answer(broker.ErrAway)
		test(n, peer)
	})
}

// expectService checks that the node reads the connection and writes to it, for a local queue and for another peer.
func (c *client) expectService() {
	c.t.Helper()
	for _, queue := range []string{"near", "queue://well.example/other"} {
		c.publish(queue, "m")
		handle := c.consumer(queue, 1)
		c.settle(c.receive("m"), codec.Accepted)
		c.detach(handle, true)
	}
}

func (c *client) startAttach(from string) uint32 {
	handle := c.handles
	c.handles++
	source := codec.Encode(&codec.Source{Address: from})
	c.send(&codec.Attach{Name: "far", Handle: handle, Receiver: true, Source: source})
	return handle
}

func TestSendsAndCommitsWaitAloneAndInOrder(t *testing.T) {
	withHangingPeer(t, "", func(n *node, peer *protocoltest.HangingPeer) {
		c := n.connect()
		tx := c.declare()
		tx.post(hangingQueue, "3")
		tx.expectAccepted()
		first, second := c.producer(hangingQueue), c.producer(hangingQueue)
		c.transfer(codec.Transfer{Handle: first}, text("1"))
		c.transfer(codec.Transfer{Handle: second}, text("2"))
		tx.discharge(false)
		c.transfer(codec.Transfer{Handle: first}, text("4"))
		c.expectService()
		equal(n, peer.Calls.Load(), 1)

		peer.Answer(nil)
		other := n.connect()
		other.consumer("far", 10)
		other.receive("1", "2", "3", "4")
	})
}

func TestCommitAtAHangingPeerIsAnsweredWithItsResult(t *testing.T) {
	for _, result := range []error{nil, broker.ErrAway} {
		withHangingPeer(t, "", func(n *node, peer *protocoltest.HangingPeer) {
			tx := n.connect().declare()
			tx.post(hangingQueue, "m")
			tx.expectAccepted()
			tx.discharge(false)
			tx.expectService()
			equal(n, peer.Calls.Load(), 1)
			peer.Answer(result)
			if result == nil {
				tx.expectAccepted()
			} else {
				tx.expectRejected(codec.TransactionRollback, "rolled back")
			}
		})
	}
}

func TestCommitAtAHangingPeerOutlivesItsConnection(t *testing.T) {
	withHangingPeer(t, "", func(n *node, peer *protocoltest.HangingPeer) {
		tx := n.connect().declare()
		tx.publish("in", "cause")
		tx.consumer("in", 1)
		tx.settle(tx.receive("cause"), tx.accepted())
		tx.post(hangingQueue, "result")
		tx.discharge(false)
		tx.conn.Close()
		other := n.connect()
		other.consumer("in", 1)
		other.expectNothing()
		peer.Answer(broker.ErrAway)
		other.receive("cause")
	})
}

func TestAttachAtAHangingPeerWaitsAlone(t *testing.T) {
	for name, end := range map[string]func(c *client, handle uint32, peer *protocoltest.HangingPeer){
		"accepted": func(c *client, _ uint32, peer *protocoltest.HangingPeer) {
			peer.Answer(nil)
			var answer codec.Attach
			c.expect(&answer)
			equal(c.node, answer.Name == "far" && !answer.Source.IsNull(), true)
			c.receive("waiting")
		},
		"refused": func(c *client, _ uint32, peer *protocoltest.HangingPeer) {
			peer.Answer(broker.ErrAway)
			c.expect(&codec.Attach{})
			c.expect(&codec.Detach{})
		},
		"detached": func(c *client, handle uint32, peer *protocoltest.HangingPeer) {
			c.send(&codec.Detach{Handle: handle, Closed: true})
			c.expect(&codec.Attach{})
			c.expect(&codec.Detach{})
			peer.Answer(nil)
			c.expectNothing()
			equal(c.node, c.Broker.Stats().Consumers, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withHangingPeer(t, "", func(n *node, peer *protocoltest.HangingPeer) {
				c := n.connect()
				c.publish("far", "waiting")
				handle := c.startAttach(hangingQueue)
				c.grant(handle, 1, false)
				c.expectService()
				equal(n, peer.Calls.Load(), 1)
				end(c, handle, peer)
			})
		})
	}
}

func TestSenderToAHangingPeerIsSlowedWithinTheBudget(t *testing.T) {
	withHangingPeer(t, "limits: {memory: 32MiB}", func(n *node, peer *protocoltest.HangingPeer) {
		const count = 150
		c := n.connect()
		handle := c.producer(hangingQueue)
		c.consumer("near", 1)
		feeder := n.connect()
		var input []byte
		for id := range uint32(count) {
			transfer := &codec.Transfer{Handle: handle, DeliveryID: codec.Some(id), Settled: true}
			input = append(input, encodeFrame(transfer, text(strings.Repeat("x", 64<<10)))...)
		}
		go c.conn.Write(input)
		synctest.Wait()
		held := n.Budget.UsedBy(budget.Buffers)
		equal(n, held > 3<<20 && held < 5<<20, true)
		feeder.publish("near", "m")
		c.receive("m")
		peer.Answer(nil)
		c.expectNothing()
		equal(n, n.Broker.Stats().Waiting, count)
	})
}
