package amqp

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
)

func TestFullQueueHoldsOnlyItsProducer(t *testing.T) {
	withNode(t, "addressSettings: [{match: q, maxMessages: 1}]", func(n *node) {
		c, worker := n.connect(), n.connect()
		c.publish("q", "a")
		c.transfer(codec.Transfer{}, text("b"))
		c.transfer(codec.Transfer{}, text("c"))
		c.publish("other", "m")
		worker.consumer("q", 5)
		worker.settle(worker.receive("a"), codec.Accepted)
		worker.receive("b")
		c.expectAccepted()
		time.Sleep(backpressure.Patience)
		c.expectRejected(codec.ResourceLimitExceeded, "maxMessages")
		for range producerCredit + 1 {
			c.transfer(codec.Transfer{}, text("m"))
		}
		c.expectDetached(codec.TransferLimitExceeded, "credit")
	})
}

func TestRateAndSubscriptionLimits(t *testing.T) {
	withNode(t, "limits: {perConnection: {subscriptions: 1, messagesPerSecond: 2}}", func(n *node) {
		c := n.connect()
		c.publish("q", "a", "b")
		c.transfer(codec.Transfer{}, text("c"))
		c.expectNothing()
		time.Sleep(500 * time.Millisecond)
		c.expectAccepted()
		first := c.consumer("q", 0)
		c.consumer("q", 0)
		c.expectDetached(codec.ResourceLimitExceeded, "subscriptions")
		c.detach(first, true)
		c.consumer("q", 5)
		c.receive("a", "b", "c")
	})
}

func TestTransactionAcknowledgesOnAFullNode(t *testing.T) {
	withNode(t, "limits: {memory: 16MiB}", func(n *node) {
		tx := n.connect().declare()
		tx.publish("q", "a")
		tx.consumer("q", 1)
		d := tx.receive("a")
		n.Budget.Charge(budget.Messages, 16<<20)
		defer n.Budget.Release(budget.Messages, 16<<20)
		tx.transfer(codec.Transfer{Handle: tx.coordinator}, control(&codec.Declare{}))
		var next codec.Declared
		equal(n, codec.Decode(tx.outcome(), &next), nil)
		tx.id = next.ID
		tx.settle(d, tx.accepted())
		tx.discharge(false)
		tx.expectAccepted()
		equal(n, n.Broker.Stats().Acknowledged, 1)
	})
}

func TestUnfinishedMessagesCountAgainstTheBudget(t *testing.T) {
	withNode(t, "limits: {memory: 16MiB}", func(n *node) {
		c, part := n.connect(), make([]byte, 200_000)
		for id := range uint32(100) {
			c.send(&codec.Transfer{Handle: c.producer("q"), DeliveryID: codec.Some(id), More: true}, part)
		}
		equal(n, n.Budget.UsedBy(budget.Buffers) > 8<<20 && n.Budget.Used() < 16<<20, true)
		c.send(&codec.Transfer{Handle: 99})
		c.expectRejected(codec.ResourceLimitExceeded, "limits.memory")
		n.connect().publish("q", "others are served")
	})
}

func TestMessageTooLargeForALinkUsesNoCredit(t *testing.T) {
	for _, mode := range []string{"copy", "move"} {
		withNode(t, "", func(n *node) {
			c := n.connect()
			c.publish("q", strings.Repeat("x", 2000), strings.Repeat("y", 2000), "small")
			source := codec.Encode(&codec.Source{Address: "q", DistributionMode: mode})
			a := c.attach(codec.Attach{Receiver: true, Source: source, MaxMessageSize: 1000})
			if mode == "copy" {
				c.grant(a.Handle, 2, false)
				placeholder := c.receive("", "").Application.Get(oversize.OmittedHeader).Text()
				equal(n, strings.Contains(placeholder, "max-message-size of 1000"), true)
			}
			c.grant(a.Handle, 1, true)
			c.receive("small")
			c.expectNothing()
			equal(n, n.Broker.Stats().DeadLettered, map[string]uint64{"copy": 0, "move": 2}[mode])
		})
	}
}

func TestClientThatDoesNotReadIsDropped(t *testing.T) {
	withNode(t, "", func(n *node) {
		stuck := n.connectAs("alice", codec.Open{MaxFrameSize: codec.Some(512)}) // its frame channel fills up
		stuck.consumer("q", math.MaxUint32)
		n.connect().publish("q", slices.Repeat([]string{strings.Repeat("x", 1<<20)}, 3)...)
		time.Sleep(writeTimeout + time.Second)
		equal(n, n.Broker.Stats().Waiting, 3)
	})
}

func TestIdleTimeouts(t *testing.T) {
	withNode(t, "", func(n *node) {
		silent, alive := n.connect(), n.connectAs("alice", codec.Open{IdleTimeout: 10_000})
		for range 7 {
			before := len(alive.frames)
			time.Sleep(9 * time.Second)
			alive.write([]byte(codec.EmptyFrame))
			equal(n, len(alive.frames) > before, true)
		}
		for len(alive.frames) > 0 {
			equal(n, (<-alive.frames).Body.IsNull(), true)
		}
		silent.expectClosed(codec.ResourceLimitExceeded, "idle timeout")
	})
}

func TestClientIDIsUniquePerUser(t *testing.T) {
	withNode(t, "", func(n *node) {
		o := codec.Open{ContainerID: "app", Desired: codec.NewSymbols(soleConnectionCapability)}
		first, second := n.connectAs("alice", o), n.login(n.Token("alice", "#", time.Hour))
		n.connectAs("bob", o)
		var answer codec.Open
		second.send(&o)
		second.expect(&answer)
		equal(n, answer.Properties.Get("amqp:connection-establishment-failed").Bool(), true)
		second.expectClosed(codec.InvalidField, "already connected")
		first.send(&codec.Close{})
		n.connectAs("alice", o)
	})
}

func TestReloadWithdrawsPermissionsFromLiveLinks(t *testing.T) {
	withNode(t, "users: [{name: alice, rights: [{pattern: '#', send: true, consume: true, createAddress: true}]}]",
		func(n *node) {
			c := n.login(n.Token("alice", "", time.Hour)).begin(codec.Open{})
			c.publish("q", "m")
			c.consumer("/topic/t", 1)
			tx := c.declare()
			tx.post("q", "m")
			c.expectAccepted()
			n.Configure("users: [{name: alice, rights: [{pattern: '#', browse: true}]}]")
			c.expectDetached(codec.UnauthorizedAccess, "consume")
			c.transfer(codec.Transfer{}, text("m"))
			c.expectRejected(codec.UnauthorizedAccess, "send")
			tx.discharge(false)
			c.expectRejected(codec.TransactionRollback, "NOT_AUTHORIZED")
			c.subscribe("", codec.Source{Address: "/topic/t", DistributionMode: "copy"}, 1)
			c.expectDetached(codec.UnauthorizedAccess, "consume")
			c.subscribe("", codec.Source{Address: "q", DistributionMode: "copy"}, 1)
			c.receive("m")
		})
}

func TestCloseWaitsForMessagesHeldByAFullQueue(t *testing.T) {
	withNode(t, "addressSettings: [{match: q, maxMessages: 1}]", func(n *node) {
		c, worker := n.connect(), n.connect()
		c.publish("q", "a")
		c.transfer(codec.Transfer{Settled: true}, text("b"))
		c.detach(0, true)
		c.send(&codec.Close{})
		c.expectNothing()
		worker.consumer("q", 5)
		worker.settle(worker.receive("a"), codec.Accepted)
		worker.receive("b")
		c.expect(&codec.Close{})
	})
}
