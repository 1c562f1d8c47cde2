package mqtt

import (
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
)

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
	retain := func(topic, body string) {
		p := &packets.Packet{FixedHeader: header(packets.Publish, 1), TopicName: topic, Payload: []byte(body), PacketID: 1}
		p.FixedHeader.Retain = true
		sender.send(p)
		sender.next(packets.Puback)
	}
	retain("t/a", "old")
	retain("t/c", "unchanged")
	c, _ := login(t, at, 5, "receiver", nil)
	c.subscribe("t/#", 1)
	retain("t/a", "replaced")
	retain("t/b", "new")
	close(resume)
	for _, want := range []string{"replaced", "new", "unchanged"} {
		p := c.next(packets.Publish)
		if string(p.Payload) != want || p.FixedHeader.Retain != (want == "unchanged") {
			t.Fatalf("got %q with retain %t, want %q", p.Payload, p.FixedHeader.Retain, want)
		}
	}
	c.ping()
}
