package mqtt

import (
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
)

// retain publishes a retained message, and waits for its PUBACK.
func (c *client) retain(topic, body string) {
	c.id++
	p := &packets.Packet{FixedHeader: header(packets.Publish, 1), TopicName: topic, Payload: []byte(body), PacketID: c.id}
	p.FixedHeader.Retain = true
	c.send(p)
	c.next(packets.Puback)
}

// A pausedLookup is a broker that finds retained messages only once resume is closed.
type pausedLookup struct {
	broker.Broker
	resume chan struct{}
}

func (b pausedLookup) Retained(filter string, pattern bool) []*broker.Message {
	<-b.resume
	return b.Broker.Retained(filter, pattern)
}

func TestAMessageRetainedAfterTheSubackArrivesOnce(t *testing.T) {
	server := &Server{}
	configure(t, server, "")
	resume := make(chan struct{})
	server.Broker = pausedLookup{server.Broker, resume}
	at := protocoltest.Listen(t, server.Serve)
	sender, _ := login(t, at, 5, "sender", nil)
	sender.retain("t/a", "old")
	sender.retain("t/c", "unchanged")
	c, _ := login(t, at, 5, "receiver", nil)
	c.subscribe("t/#", 1)
	sender.retain("t/a", "replaced")
	sender.retain("t/b", "new")
	close(resume)
	for _, want := range []string{"replaced", "new", "unchanged"} {
		p := c.next(packets.Publish)
		if string(p.Payload) != want || p.FixedHeader.Retain != (want == "unchanged") {
			t.Fatalf("got %q with retain %t, want %q", p.Payload, p.FixedHeader.Retain, want)
		}
	}
	c.ping()
}
