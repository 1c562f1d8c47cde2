package mqtt

import (
	"fmt"
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// A client that sends faster than the consumers take goes at their pace.
func TestFullQueue(t *testing.T) {
	t.Run("3.1.1", func(t *testing.T) { testFullQueue(t, 4) })
	t.Run("5", func(t *testing.T) { testFullQueue(t, 5) })
}

func testFullQueue(t *testing.T, version byte) {
	at := serve(t, &Server{Patience: timeouts.Short}, "addressSettings: [{match: small, maxMessages: 2}]")
	const messages = 200
	sender, _ := login(t, at, version, "sender", nil)
	publish := func(c *client, n int) {
		c.send(&packets.Packet{FixedHeader: header(packets.Publish, 1), TopicName: "queue:///small", Payload: fmt.Append(nil, n), PacketID: uint16(n + 1)})
	}
	for n := range messages {
		publish(sender, n)
	}
	for range 2 {
		sender.next(packets.Puback)
	}
	c, _ := login(t, at, 4, "consumer", nil)
	c.subscribe("queue:///small", 1)
	for n := range messages {
		p := c.next(packets.Publish)
		if string(p.Payload) != fmt.Sprint(n) {
			t.Fatalf("%s is not %d", p.Payload, n)
		}
		c.send(&packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Puback}, PacketID: p.PacketID})
	}
	for range messages - 2 {
		sender.next(packets.Puback)
	}
}
