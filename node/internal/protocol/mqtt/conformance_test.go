package mqtt

import (
	"strings"
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"
)

// raw sends a packet with a body under 128 bytes.
func (c *client) raw(first byte, body string) {
	c.t.Helper()
	if _, err := c.conn.Write(append([]byte{first, byte(len(body))}, body...)); err != nil {
		c.t.Fatal(err)
	}
}

func TestTopicsArriveUnchanged(t *testing.T) {
	at := serve(t, &Server{}, "")
	all, _ := login(t, at, 5, "all", nil)
	exact, _ := login(t, at, 4, "exact", nil)
	all.subscribe("#", 0)
	for _, topic := range []string{
		"ping/fe80::1/state", "a::b::c", "::", "a/>", "a/*/b.c", `a\.b\`, `\*`, "a%2Fb", "a?ring-size=1", " ", "//",
		"a\tb\n", "\u0085\x7f", "\ufeffa", "http://a/b", "/queue/a", strings.Repeat(".", maxStringLength),
	} {
		exact.subscribe(topic, 0)
		exact.publish(topic, "x", 0)
		for _, c := range []*client{all, exact} {
			if got := c.next(packets.Publish).TopicName; got != topic {
				t.Errorf("%.40q arrived as %.40q", topic, got)
			}
		}
	}
}

func TestPacketsThatTheCodecWouldAccept(t *testing.T) {
	at := serve(t, &Server{}, "")
	malformed, violation := packets.ErrMalformedPacket, packets.ErrProtocolViolation
	for name, row := range map[string]struct {
		first byte
		body  string
		want  packets.Code
	}{
		"repeated property":        {0x30, "\x00\x01t\x04\x01\x00\x01\x00", violation},
		"payload format 2":         {0x30, "\x00\x01t\x02\x01\x02", violation},
		"wildcard response topic":  {0x30, "\x00\x01t\x04\x08\x00\x01#", violation},
		"property beyond its list": {0x30, "\x00\x01t\x01\x01\x00", malformed},
		"padded length":            {0x30, "\x00\x01t\x80\x00", malformed},
		"reserved option bits":     {0x82, "\x00\x01\x00\x00\x01t\x40", malformed},
		"empty filter":             {0xa2, "\x00\x01\x00\x00\x00", violation},
		"packet identifier 0":      {0x40, "\x00\x00", violation},
		"unknown reason code":      {0x40, "\x00\x01\x07", violation},
		"trailing bytes":           {0x40, "\x00\x01\x00\x00x", malformed},
		"PINGREQ with a body":      {0xc0, "x", malformed},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := login(t, at, 5, "c", nil)
			c.raw(row.first, row.body)
			c.closed(row.want)
		})
	}
	for rest, want := range map[string]packets.Code{
		"\x82\x00\x00\x00\x00\x01c\x00\x02u\x00":        malformed, // NUL in the user name
		"\x02\x00\x00\x00\x00\x01c\x00\x01u":            malformed, // a user name without its flag
		"\x02\x00\x00\x03\x21\x00\x00\x00\x01c":         violation, // Receive Maximum 0
		"\x02\x00\x00\x05\x27\x00\x00\x00\x00\x00\x01c": violation, // Maximum Packet Size 0
		"\x02\x00\x00\x03\x16\x00\x00\x00\x01c":         violation, // authentication data without a method
	} {
		c := dial(t, at, 5)
		c.raw(0x10, "\x00\x04MQTT\x05"+rest)
		wantReason(t, c.next(packets.Connack), want, "")
	}
}

func TestAcknowledgementOfTheWrongKind(t *testing.T) {
	c, _ := login(t, serve(t, &Server{}, ""), 5, "c", nil)
	c.publish("queue:///q", "x", 2)
	c.next(packets.Pubrec)
	c.subscribe("queue:///q", 2)
	c.send(&packets.Packet{FixedHeader: header(packets.Puback, 0), PacketID: c.next(packets.Publish).PacketID})
	c.closed(packets.ErrProtocolViolation)
}

func TestShortDisconnectWithWill(t *testing.T) {
	at := serve(t, &Server{}, "")
	watcher, _ := login(t, at, 4, "watcher", nil)
	watcher.subscribe("t", 0)
	c, _ := login(t, at, 5, "c", willing("t", "gone", func(*packets.Packet) {}))
	c.raw(0xe0, "\x04")
	if p := watcher.next(packets.Publish); string(p.Payload) != "gone" {
		t.Errorf("got %q", p.Payload)
	}
}

func TestVersion31Flags(t *testing.T) {
	at := serve(t, &Server{}, "")
	old := dial(t, at, 3)
	old.raw(0x10, "\x00\x06MQIsdp\x03\xc2\x00\x00\x00\x01c") // user and password flags without their strings
	wantReason(t, old.next(packets.Connack), packets.CodeSuccess, "")
	for first, body := range map[byte]string{0x6a: "\x00\x01", 0x8a: "\x00\x01\x00\x01t\x00", 0xaa: "\x00\x01\x00\x01t"} {
		old.raw(first, body)
		old.next(first>>4 + 1)
		strict, _ := login(t, at, 4, "strict", nil)
		strict.raw(first, body)
		strict.closed(packets.ErrMalformedPacket)
	}
}

func TestTwoSpellingsOfOneFilter(t *testing.T) {
	at := serve(t, &Server{}, "")
	for removed, left := range map[string]string{"a/b": "topic:///a/b", "topic:///a/b": "a/b"} {
		c, _ := login(t, at, 5, "c", nil)
		c.subscribe("a/b", 0)
		c.subscribe("topic:///a/b", 0)
		c.unsubscribe(removed)
		c.publish("a/b", "x", 0)
		if got := c.next(packets.Publish).TopicName; got != left {
			t.Errorf("got %s, want %s", got, left)
		}
	}
}
