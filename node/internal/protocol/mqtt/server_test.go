package mqtt

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
)

// configure gives a server its broker and its resolver.
func configure(t *testing.T, s *Server, config string) {
	t.Helper()
	c, err := destinations.ReadConfig(strings.NewReader(config))
	if err != nil {
		t.Fatal(err)
	}
	s.Broker = &broker.Memory{}
	s.Auth = protocoltest.Authenticator(t, c)
	if s.Resolver, err = destinations.New("a.example", c, s.Broker); err != nil {
		t.Fatal(err)
	}
}

// serve serves MQTT on this machine, and gives the address.
func serve(t *testing.T, s *Server, config string) string {
	t.Helper()
	configure(t, s, config)
	return protocoltest.Listen(t, s.Serve)
}

// client is one of raw packets, for what well-behaved clients do not do.
type client struct {
	t       *testing.T
	conn    net.Conn
	in      *bufio.Reader
	version byte
	id      uint16
}

func dial(t *testing.T, at string, version byte) *client {
	t.Helper()
	conn, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(timeouts.Short)); err != nil {
		t.Fatal(err)
	}
	return &client{t: t, conn: conn, in: bufio.NewReader(conn), version: version}
}

// login connects; change may say more in the CONNECT.
func login(t *testing.T, at string, version byte, id string, change func(*packets.Packet)) (*client, *packets.Packet) {
	t.Helper()
	c := dial(t, at, version)
	return c, c.login(id, change)
}

func (c *client) login(id string, change func(*packets.Packet)) *packets.Packet {
	c.t.Helper()
	p := connect(c.version, id)
	if change != nil {
		change(p)
	}
	c.send(p)
	return c.next(packets.Connack)
}

// plug gives a client of MQTT 5 whose connection is no socket, for tests with a clock of their own.
func plug(t *testing.T, s *Server) *client {
	near, far := net.Pipe()
	go s.Serve(far)
	t.Cleanup(func() { near.Close() })
	return &client{t: t, conn: near, in: bufio.NewReader(near), version: 5}
}

// oneByOne gives a client of the topic t that takes one message at a time, and one that sends.
func oneByOne(t *testing.T) (c, sender *client) {
	t.Helper()
	s := &Server{}
	configure(t, s, "")
	c, sender = plug(t, s), plug(t, s)
	c.login("c", func(p *packets.Packet) { p.Properties.ReceiveMaximum = 1 })
	sender.login("s", nil)
	c.subscribe("t", 1)
	return c, sender
}

func connect(version byte, id string) *packets.Packet {
	return &packets.Packet{
		FixedHeader: packets.FixedHeader{Type: packets.Connect}, ProtocolVersion: version,
		Connect: packets.ConnectParams{ProtocolName: []byte("MQTT"), Clean: true, ClientIdentifier: id},
	}
}

func (c *client) send(p *packets.Packet) {
	c.t.Helper()
	p.ProtocolVersion = c.version
	var b bytes.Buffer
	encode := map[byte]func(*bytes.Buffer) error{
		packets.Connect: p.ConnectEncode, packets.Publish: p.PublishEncode, packets.Puback: p.PubackEncode, packets.Pubrec: p.PubrecEncode,
		packets.Pubrel: p.PubrelEncode, packets.Pubcomp: p.PubcompEncode, packets.Subscribe: p.SubscribeEncode, packets.Unsubscribe: p.UnsubscribeEncode,
		packets.Pingreq: p.PingreqEncode, packets.Disconnect: p.DisconnectEncode,
	}[p.FixedHeader.Type]
	if err := encode(&b); err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.conn.Write(b.Bytes()); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) read() (*packets.Packet, error) {
	first, err := c.in.ReadByte()
	if err != nil {
		return nil, err
	}
	p := &packets.Packet{ProtocolVersion: c.version}
	if err := p.FixedHeader.Decode(first); err != nil {
		return nil, err
	}
	if p.FixedHeader.Remaining, _, err = packets.DecodeLength(c.in); err != nil {
		return nil, err
	}
	body := make([]byte, p.FixedHeader.Remaining)
	if _, err := io.ReadFull(c.in, body); err != nil {
		return nil, err
	}
	switch p.FixedHeader.Type {
	case packets.Connack:
		return p, p.ConnackDecode(body)
	case packets.Suback:
		return p, p.SubackDecode(body)
	case packets.Unsuback:
		return p, p.UnsubackDecode(body)
	case packets.Publish:
		return p, p.PublishDecode(body)
	case packets.Pingresp:
		return p, nil
	}
	return p, decode(p, body)
}

func (c *client) next(kind byte) *packets.Packet {
	c.t.Helper()
	p, err := c.read()
	if err != nil {
		c.t.Fatalf("no %s: %v", packets.PacketNames[kind], err)
	}
	if p.FixedHeader.Type != kind {
		c.t.Fatalf("%s (%d), and no %s", packets.PacketNames[p.FixedHeader.Type], p.ReasonCode, packets.PacketNames[kind])
	}
	return p
}

func header(kind, qos byte) packets.FixedHeader { return packets.FixedHeader{Type: kind, Qos: qos} }

func (c *client) subscribe(filter string, qos byte) byte {
	c.t.Helper()
	c.id++
	c.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: c.id, Filters: packets.Subscriptions{{Filter: filter, Qos: qos}}})
	return c.next(packets.Suback).ReasonCodes[0]
}

func (c *client) publish(topic, body string, qos byte) {
	c.t.Helper()
	p := &packets.Packet{FixedHeader: header(packets.Publish, qos), TopicName: topic, Payload: []byte(body)}
	if qos > 0 {
		c.id++
		p.PacketID = c.id
	}
	c.send(p)
}

// closed waits for the end of the connection. With MQTT 5 it says why.
func (c *client) closed(code packets.Code) {
	c.t.Helper()
	if c.version == 5 {
		if p := c.next(packets.Disconnect); p.ReasonCode != code.Code {
			c.t.Errorf("%#x, and not %#x", p.ReasonCode, code.Code)
		}
	}
	if p, err := c.read(); err == nil {
		c.t.Errorf("%s after the end", packets.PacketNames[p.FixedHeader.Type])
	}
}

// TestBadInput: each client gets its own end, and others do not notice.
func TestBadInput(t *testing.T) {
	at := serve(t, &Server{Packet: 100_000}, "")
	good, _ := login(t, at, 4, "good", nil)
	for name, row := range map[string]struct {
		bytes string
		code  packets.Code
	}{
		"a packet of type 0":                {"\x00\x00", packets.ErrProtocolViolation},
		"flags that can not be":             {"\x83\x02ab", packets.ErrMalformedPacket},
		"a length of five bytes":            {"\x30\xff\xff\xff\xff\x01", packets.ErrMalformedPacket},
		"more than is taken at once":        {"\x30\xff\xff\x7f", packets.ErrPacketTooLarge},
		"a topic that is cut off":           {"\x30\x03\x00\x09a", packets.ErrMalformedPacket},
		"a topic that is not UTF-8":         {"\x30\x04\x00\x01\xff\x00", packets.ErrMalformedPacket},
		"an empty topic":                    {"\x30\x03\x00\x00\x00", packets.ErrProtocolViolation},
		"a wildcard in a topic":             {"\x30\x04\x00\x01+\x00", packets.ErrProtocolViolation},
		"NUL in a topic":                    {"\x30\x04\x00\x01\x00\x00", packets.ErrMalformedPacket},
		"QoS 3":                             {"\x36\x04\x00\x01a\x00", packets.ErrMalformedPacket},
		"a filter without options":          {"\x82\x06\x00\x01\x00\x00\x01a", packets.ErrMalformedPacket},
		"a subscription to nothing":         {"\x82\x03\x00\x01\x00", packets.ErrProtocolViolation},
		"AUTH, which was not agreed on":     {"\xf0\x02\x18\x00", packets.ErrProtocolViolation},
		"CONNACK, which is ours to say":     {"\x20\x03\x00\x00\x00", packets.ErrProtocolViolation},
		"an alias that stands for nothing":  {"\x30\x06\x00\x00\x03\x23\x00\x01", packets.ErrProtocolViolation},
		"an alias that is too high":         {"\x30\x06\x00\x00\x03\x23\xff\xff", packets.ErrTopicAliasInvalid},
		"a subscription that is number 0":   {"\x82\x09\x00\x01\x02\x0b\x00\x00\x01a\x00", packets.ErrProtocolViolation},
		"a retain handling that is none":    {"\x82\x07\x00\x01\x00\x00\x01a\x30", packets.ErrProtocolViolation},
		"a shared subscription without own": {"\x82\x10\x00\x01\x00\x00\x0a$share/g/a\x04", packets.ErrProtocolViolation},
	} {
		t.Run(name, func(t *testing.T) {
			c, _ := login(t, at, 5, "bad", nil)
			if _, err := c.conn.Write([]byte(row.bytes)); err != nil {
				t.Fatal(err)
			}
			c.closed(row.code)
			good.publish("still/here", "x", 1)
			good.next(packets.Puback)
		})
	}
	for name, first := range map[string]string{"no CONNECT": "\xc0\x00", "HTTP": "GET / HTTP/1.1\r\n\r\n", "half a CONNECT": "\x10\x20\x00\x04MQ"} {
		c := dial(t, at, 4)
		if _, err := c.conn.Write([]byte(first)); err != nil {
			t.Fatal(err)
		}
		if name == "half a CONNECT" {
			c.conn.Close() // that is nobody's fault
			continue
		}
		c.closed(packets.CodeSuccess)
	}
	good.publish("still/here", "x", 1)
	good.next(packets.Puback)
}

func TestConnectThatIsRefused(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	at := serve(t, &Server{}, `users: [{name: u, passcode: "`+string(hash)+`", rights: [{pattern: "a.#", send: true}, {pattern: "a.b", consume: true}]}]`)
	user := func(p *packets.Packet) {
		p.Connect.UsernameFlag, p.Connect.PasswordFlag = true, true
		p.Connect.Username, p.Connect.Password = []byte("u"), []byte("p")
	}
	for name, row := range map[string]struct {
		version byte
		change  func(*packets.Packet)
		code    byte
	}{
		"nobody, 3.1.1": {4, nil, 4},
		"nobody, 5":     {5, nil, packets.ErrBadUsernameOrPassword.Code},
		"a session without a name": {4, func(p *packets.Packet) {
			user(p)
			p.Connect.Clean, p.Connect.ClientIdentifier = false, ""
		}, 2},
		"a will that may not be sent": {5, func(p *packets.Packet) {
			user(p)
			p.Connect.WillFlag, p.Connect.WillTopic, p.Connect.WillPayload = true, "b", []byte("x")
		}, packets.ErrNotAuthorized.Code},
		"a version that does not exist": {4, func(p *packets.Packet) { p.ProtocolVersion = 9 }, 1},
	} {
		c := dial(t, at, row.version)
		p := connect(row.version, "c")
		if row.change != nil {
			row.change(p)
		}
		if p.ProtocolVersion == 9 {
			c.version = 9
		}
		c.send(p)
		c.version = row.version
		if got := c.next(packets.Connack); got.ReasonCode != row.code {
			t.Errorf("%s: %#x, and not %#x", name, got.ReasonCode, row.code)
		}
	}
	// Rights are those of the canonical name. A wildcard needs the permission for one of its topics.
	c, _ := login(t, at, 5, "c", user)
	denied := packets.ErrNotAuthorized.Code
	for filter, want := range map[string]byte{"a/#": 1, "b/#": denied, "a/b": denied} {
		if got := c.subscribe(filter, 1); got != want {
			t.Errorf("%s: %#x", filter, got)
		}
	}
	c.publish("b", "x", 1)
	if p := c.next(packets.Puback); p.ReasonCode != packets.ErrNotAuthorized.Code {
		t.Errorf("%#x", p.ReasonCode)
	}
}

// A session that was kept goes on: what was not acknowledged comes again with its number and the mark, then what came meanwhile.
func TestSessionIsKept(t *testing.T) {
	for _, version := range []byte{4, 5} {
		at := serve(t, &Server{}, "")
		keep := func(p *packets.Packet) {
			p.Connect.Clean = false
			p.Properties.SessionExpiryInterval, p.Properties.SessionExpiryIntervalFlag = 60, version == 5
		}
		c, ack := login(t, at, version, "me", keep)
		if ack.SessionPresent {
			t.Error("a session before the first one")
		}
		c.subscribe("t/+", 2)
		sender, _ := login(t, at, version, "sender", nil)
		for n := range 3 {
			sender.publish("t/1", fmt.Sprint(n), 1)
			sender.next(packets.Puback)
		}
		first, second := c.next(packets.Publish), c.next(packets.Publish)
		c.next(packets.Publish)
		c.send(&packets.Packet{FixedHeader: header(packets.Puback, 0), PacketID: first.PacketID})
		c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
		c.next(packets.Pingresp)
		c.conn.Close()
		sender.publish("t/2", "away", 1)
		sender.next(packets.Puback)
		sender.publish("t/2", "lost", 0)
		c, ack = login(t, at, version, "me", keep)
		if !ack.SessionPresent {
			t.Error("the session is gone")
		}
		for i, want := range []string{"1", "2", "away"} {
			p := c.next(packets.Publish)
			if string(p.Payload) != want || !p.FixedHeader.Dup && i < 2 || i == 0 && p.PacketID != second.PacketID {
				t.Errorf("%s (id %d, dup %t), and not %s", p.Payload, p.PacketID, p.FixedHeader.Dup, want)
			}
			c.send(&packets.Packet{FixedHeader: header(packets.Puback, 0), PacketID: p.PacketID})
		}
		if c, ack = login(t, at, version, "me", nil); ack.SessionPresent {
			t.Error("a clean session is an old one")
		}
		sender.publish("t/1", "nobody", 1)
		sender.next(packets.Puback)
		c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
		c.next(packets.Pingresp)
	}
}

// QoS 2: once, whatever is said twice.
func TestExactlyOnce(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", nil)
	c.subscribe("t", 2)
	sender, _ := login(t, at, 5, "s", nil)
	p := &packets.Packet{FixedHeader: header(packets.Publish, 2), TopicName: "t", Payload: []byte("once"), PacketID: 7}
	sender.send(p)
	sender.next(packets.Pubrec)
	p.FixedHeader.Dup = true
	sender.send(p)
	sender.next(packets.Pubrec)
	sender.send(&packets.Packet{FixedHeader: header(packets.Pubrel, 1), PacketID: 7})
	sender.next(packets.Pubcomp)
	got := c.next(packets.Publish)
	if string(got.Payload) != "once" || got.FixedHeader.Qos != 2 {
		t.Errorf("%s with QoS %d", got.Payload, got.FixedHeader.Qos)
	}
	for range 2 {
		c.send(&packets.Packet{FixedHeader: header(packets.Pubrec, 0), PacketID: got.PacketID})
		c.next(packets.Pubrel)
	}
	c.send(&packets.Packet{FixedHeader: header(packets.Pubcomp, 0), PacketID: got.PacketID})
	c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
	c.next(packets.Pingresp)
}

// A client gets no more than it said it takes, and the rest when it is through.
func TestReceiveMaximum(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", func(p *packets.Packet) { p.Properties.ReceiveMaximum = 2 })
	c.subscribe("t", 1)
	sender, _ := login(t, at, 5, "s", nil)
	for n := range 5 {
		sender.publish("t", fmt.Sprint(n), 1)
		sender.next(packets.Puback)
	}
	one, two := c.next(packets.Publish), c.next(packets.Publish)
	c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
	c.next(packets.Pingresp) // and no third one
	c.send(&packets.Packet{FixedHeader: header(packets.Puback, 0), PacketID: two.PacketID})
	c.send(&packets.Packet{FixedHeader: header(packets.Puback, 0), PacketID: one.PacketID})
	for _, want := range []string{"2", "3"} {
		if p := c.next(packets.Publish); string(p.Payload) != want {
			t.Errorf("%s, and not %s", p.Payload, want)
		}
	}
}

func TestWill(t *testing.T) {
	at := serve(t, &Server{}, "")
	watcher, _ := login(t, at, 4, "w", nil)
	watcher.subscribe("wills", 1)
	will := func(p *packets.Packet) {
		p.Connect.WillFlag, p.Connect.WillTopic, p.Connect.WillPayload, p.Connect.WillQos = true, "wills", []byte("gone"), 1
	}
	polite, _ := login(t, at, 4, "polite", will)
	polite.send(&packets.Packet{FixedHeader: header(packets.Disconnect, 0)})
	polite.closed(packets.CodeSuccess)
	rude, _ := login(t, at, 4, "rude", will)
	rude.conn.Close()
	if p := watcher.next(packets.Publish); string(p.Payload) != "gone" {
		t.Errorf("%s", p.Payload)
	}
	watcher.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
	watcher.next(packets.Pingresp) // and no second one
}

// One who comes with the same id takes the place of the other, who is told.
func TestTakeover(t *testing.T) {
	at := serve(t, &Server{}, "")
	old, _ := login(t, at, 5, "same", nil)
	login(t, at, 5, "same", nil)
	old.closed(packets.ErrSessionTakenOver)
}

// A client that promised to be heard of and is silent is put out.
func TestKeepAlive(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "silent", func(p *packets.Packet) { p.Connect.Keepalive = 1 })
	c.closed(packets.ErrKeepAliveTimeout)
}
