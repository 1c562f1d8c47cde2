package amqp

import (
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
)

func TestNothingLeavesBeforeTheSync(t *testing.T) {
	withNode(t, "", func(n *node) {
		log := &journaltest.Log{}
		n.Restore(log)
		sender, consumer := n.connect(), n.connect()
		consumer.consumer("queue://q", 5)
		transfer := codec.Transfer{Handle: sender.producer("queue://q")}
		resume := log.Pause()
		for _, body := range []string{"1", "2"} {
			sender.transfer(transfer, text(body))
			sender.expectNothing()
			consumer.expectNothing()
		}
		equal(n, n.Broker.Stats().Received, 2)
		resume()
		sender.expectAccepted()
		sender.expectAccepted()
		consumer.receive("1", "2")

		log.Full.Store(true)
		sender.transfer(transfer, text("3"))
		sender.expectNothing() // the consumer may free some space
		time.Sleep(backpressure.Patience)
		sender.expectRejected(codec.ResourceLimitExceeded, "disk is full")
	})
}

func TestOnlyDurableSubscriptionsSurviveACrash(t *testing.T) {
	log, id := &journaltest.Log{}, codec.Open{ContainerID: "app"}
	withNode(t, "", func(n *node) {
		n.Restore(log)
		c := n.connectAs("alice", id)
		source := codec.Source{
			Address: "t", Capabilities: codec.NewSymbols("topic", "shared"),
			Filter: filter(codec.TypeSelectorFilter, "JMSXUserID='alice'"),
		}
		c.subscribe("volatile", source, 0)
		source.Durable, source.ExpiryPolicy = 2, "never"
		c.subscribe("s|1", source, 0)
		c.publish("topic://t", "before")
		log = log.Crash()
	})
	withNode(t, "", func(n *node) {
		n.Restore(log)
		equal(n, n.Broker.Stats().Queues, 1)
		c := n.connectAs("alice", id)
		n.connectAs("bob", id).publish("topic://t", "filtered")
		c.publish("topic://t", "after")
		c.grant(c.attach(codec.Attach{Name: "s|2", Receiver: true}).Handle, 5, false)
		c.receive("before", "after")
	})
}
