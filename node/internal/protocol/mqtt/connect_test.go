package mqtt

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

// What clients in the field say in a CONNECT.
func TestConnectThatIsTaken(t *testing.T) {
	at := serve(t, &Server{}, "")
	for name, change := range map[string]func(*packets.Packet){
		"an empty password": func(p *packets.Packet) {
			p.Connect.UsernameFlag, p.Connect.PasswordFlag, p.Connect.Username = true, true, []byte("u")
		},
		"an empty will, which clears what is retained": willing("status", "", func(p *packets.Packet) { p.Connect.WillRetain = true }),
	} {
		for _, version := range []byte{4, 5} {
			if _, ack := login(t, at, version, "c", change); ack.ReasonCode != 0 {
				t.Errorf("%s, version %d: %#x", name, version, ack.ReasonCode)
			}
		}
	}
}

// What can not be: 3.1.1 has no word for it, 5 has.
func TestConnectThatCanNotBe(t *testing.T) {
	at := serve(t, &Server{}, "")
	for name, row := range map[string]struct {
		bytes string
		code  byte // of MQTT 5
	}{
		"a will's QoS without a will":     {"\x10\x0d\x00\x04MQTT\x04\x0a\x00\x00\x00\x01c", 0},
		"the bit that is reserved":        {"\x10\x0d\x00\x04MQTT\x04\x03\x00\x00\x00\x01c", 0},
		"a password without a user":       {"\x10\x10\x00\x04MQTT\x04\x42\x00\x00\x00\x01c\x00\x01p", 0},
		"5: a will's QoS without a will":  {"\x10\x0e\x00\x04MQTT\x05\x0a\x00\x00\x00\x00\x01c", packets.ErrProtocolViolation.Code},
		"5: a name that is not UTF-8":     {"\x10\x0e\x00\x04MQTT\x05\x02\x00\x00\x00\x00\x01\xff", packets.ErrMalformedPacket.Code},
		"5: a property that does not fit": {"\x10\x11\x00\x04MQTT\x05\x02\x00\x00\x03\x23\x00\x01\x00\x01c", packets.ErrMalformedPacket.Code},
		"5: more than a CONNECT can hold": {"\x10\xff\xff\x7f\x00\x04MQTT\x05", 0},
	} {
		c := dial(t, at, row.bytes[8])
		if _, err := io.WriteString(c.conn, row.bytes); err != nil {
			t.Fatal(err)
		}
		if row.code != 0 {
			if ack := c.next(packets.Connack); ack.ReasonCode != row.code {
				t.Errorf("%s: %#x, and not %#x", name, ack.ReasonCode, row.code)
			}
		}
		if p, err := c.read(); !errors.Is(err, io.EOF) {
			t.Errorf("%s: %v, %v", name, p, err)
		}
	}
}

// MQTT 5 has room for what is wrong, in words: for who wants it, and as far as it fits.
func TestReasons(t *testing.T) {
	at := serve(t, &Server{}, "")
	for name, row := range map[string]struct {
		change func(*packets.Packet)
		said   bool
	}{
		"any":       {nil, true},
		"unwanted":  {func(p *packets.Packet) { p.Properties.RequestProblemInfoFlag = true }, false},
		"too large": {func(p *packets.Packet) { p.Properties.MaximumPacketSize = 20 }, false},
	} {
		c, _ := login(t, at, 5, "c", row.change)
		hear := func(kind byte, want string) {
			t.Helper()
			if got := c.next(kind).Properties.ReasonString; strings.Contains(got, want) != row.said || (got == "") == row.said {
				t.Errorf("%s: %q", name, got)
			}
		}
		c.publish("queue://nowhere/x", "x", 1)
		hear(packets.Puback, "UNKNOWN_HOST(nowhere)")
		c.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: 1, Filters: packets.Subscriptions{{Filter: "a/#/b"}}})
		hear(packets.Suback, `"a/#/b": MALFORMED(bad-wildcard)`)
		c.publish("queue:///a\x01", "x", 0)
		hear(packets.Disconnect, "control character")
		c, _ = login(t, at, 5, "c", row.change)
		c.send(connect(5, "c"))
		hear(packets.Disconnect, "second connect")
	}
}

// Another broker says so in the version, and has a will for what is the server's: where failures are acknowledged, that
// is no reason to refuse it.
func TestBridge(t *testing.T) {
	at := serve(t, &Server{}, "transports: {mqtt: {publishFailure: ack}}")
	c := dial(t, at, 4)
	p := connect(bridgeFlag|4, "mosquitto")
	willing("$SYS/broker/connection/x/state", "0", nil)(p)
	var b bytes.Buffer
	if err := p.ConnectEncode(&b); err != nil {
		t.Fatal(err)
	}
	if _, err := b.WriteTo(c.conn); err != nil {
		t.Fatal(err)
	}
	if ack := c.next(packets.Connack); ack.ReasonCode != 0 {
		t.Fatalf("%#x", ack.ReasonCode)
	}
	c.subscribe("#", 1)
	c.publish("t", "mine", 1)
	c.next(packets.Puback)
	other, _ := login(t, at, 4, "other", nil)
	other.send(&packets.Packet{FixedHeader: packets.FixedHeader{Type: packets.Publish, Retain: true}, TopicName: "t", Payload: []byte("yours")})
	if got := c.next(packets.Publish); string(got.Payload) != "yours" || !got.FixedHeader.Retain {
		t.Errorf("%s, retain %t", got.Payload, got.FixedHeader.Retain)
	}
}

// Who has not said who he is after half a minute is put out, however busy he is with it.
func TestSlowConnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{}
		configure(t, s, "")
		c := plug(t, s)
		begin := time.Now()
		for _, b := range []byte("\x10\x0d\x00\x04MQTT") {
			if _, err := c.conn.Write([]byte{b}); err != nil {
				break
			}
			time.Sleep(20 * time.Second)
		}
		if took := time.Since(begin); took > 2*inbound.LoginTimeout {
			t.Errorf("after %v", took)
		}
	})
}
