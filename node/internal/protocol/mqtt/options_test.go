package mqtt

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/destinations"
)

// What a subscription of MQTT 5 says of retained messages.
func TestRetainOptions(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", nil)
	retain := func(body string) {
		p := &packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Publish, Retain: true}, TopicName: "t/1", Payload: []byte(body)}
		c.send(p)
	}
	retain("old")
	for _, row := range []struct {
		filter   string
		handling byte
		stored   bool
	}{
		{"t/+", 2, false}, {"t/+", 1, false}, {"t/+", 0, true}, {"t/#", 1, true}, {"t/#", 1, false}, {"$share/g/t/1", 0, false},
	} {
		c.id++
		c.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: c.id, Filters: packets.Subscriptions{{Filter: row.filter, RetainHandling: row.handling}}})
		c.next(packets.Suback)
		if row.stored {
			if p := c.next(packets.Publish); string(p.Payload) != "old" || !p.FixedHeader.Retain {
				t.Errorf("%+v: %s, retain %t", row, p.Payload, p.FixedHeader.Retain)
			}
		}
		c.ping()
	}
	for _, published := range []bool{false, true} {
		other, _ := login(t, at, 5, "", nil)
		other.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: 1, Filters: packets.Subscriptions{{Filter: "t/1", RetainHandling: 2, RetainAsPublished: published}}})
		other.next(packets.Suback)
		retain("new")
		if p := other.next(packets.Publish); p.FixedHeader.Retain != published {
			t.Errorf("as published %t: retain %t", published, p.FixedHeader.Retain)
		}
	}
}

// One copy says by which subscriptions it came, and has the highest QoS of them.
func TestSubscriptionIdentifiers(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", nil)
	sender, _ := login(t, at, 5, "s", nil)
	for i, filter := range []string{"a/#", "a/+", "b"} {
		p := &packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: uint16(i + 1), Filters: packets.Subscriptions{{Filter: filter, Qos: byte(i)}}}
		p.Properties.SubscriptionIdentifier = []int{200_000 + i}
		c.send(p)
		c.next(packets.Suback)
	}
	sender.publish("a/x", "x", 2)
	p := c.next(packets.Publish)
	ids := slices.Sorted(slices.Values(p.Properties.SubscriptionIdentifier))
	if !slices.Equal(ids, []int{200_000, 200_001}) || p.FixedHeader.Qos != 1 {
		t.Errorf("%v with QoS %d", ids, p.FixedHeader.Qos)
	}
}

// What is larger than the client takes is left out, and what follows comes.
func TestMaximumPacketSize(t *testing.T) {
	at := serve(t, &Server{}, "")
	sender, _ := login(t, at, 5, "s", nil)
	c, _ := login(t, at, 5, "c", func(p *packets.Packet) { p.Properties.MaximumPacketSize, p.Properties.ReceiveMaximum = 100, 1 })
	for qos := range byte(3) {
		c.subscribe("t", qos)
		for _, body := range []string{strings.Repeat("x", 100), "small"} {
			sender.publish("t", body, 1)
		}
		p := c.next(packets.Publish)
		if string(p.Payload) != "small" || p.FixedHeader.Qos != min(qos, 1) {
			t.Errorf("%s with QoS %d", p.Payload, p.FixedHeader.Qos)
		}
		if p.FixedHeader.Qos > 0 {
			c.acknowledge(p)
		}
	}
}

// A message says for how long it is still good: less the time that it waited [MQTT-3.3.2-6].
func TestExpiryThatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, sender := oneByOne(t)
		for id := range uint16(2) {
			p := &packets.Packet{FixedHeader: header(packets.Publish, 1), PacketID: id + 1, TopicName: "t"}
			p.Properties.MessageExpiryInterval = 10
			sender.send(p)
			sender.next(packets.Puback)
		}
		for _, want := range []uint32{10, 7} {
			p := c.next(packets.Publish)
			if left := p.Properties.MessageExpiryInterval; left != want {
				t.Errorf("%d, and not %d", left, want)
			}
			time.Sleep(3500 * time.Millisecond)
			c.acknowledge(p)
		}
	})
}

// A filter that means another destination than before takes nothing of the one before any more.
func TestFilterThatMeansAnotherDestination(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "transports: {mqtt: {anycastPrefixes: [jobs/]}}")
	c, _ := login(t, at, 4, "c", nil)
	c.subscribe("jobs/a", 1)
	config, err := destinations.ReadConfig(strings.NewReader(""))
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Resolver.Configure("a.example", config); err != nil {
		t.Fatal(err)
	}
	c.subscribe("jobs/a", 1)
	c.publish("queue:///a", "work", 0)
	c.publish("jobs/a", "news", 0)
	if p := c.next(packets.Publish); string(p.Payload) != "news" {
		t.Errorf("%s", p.Payload)
	}
}
