package testclient

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
)

// ErrDisconnected means that the node has ended an MQTT connection without answering the packet.
var ErrDisconnected = errors.New("the connection ended")

// An MQTTClient speaks MQTT 5 at QoS 1.
type MQTTClient struct {
	login   Login
	conn    MQTTConn
	answers chan *packets.Packet // all packets but PUBLISH; closed with the connection
	filter  string
}

// ConnectMQTT logs in. The will may be nil.
func ConnectMQTT(l Login, will *Message) (*MQTTClient, error) {
	c := &MQTTClient{login: l, conn: MQTTConn{Conn: l.dial(MQTT)}, answers: make(chan *packets.Packet, 4)}
	go c.read()
	p := packet(packets.Connect, 0)
	p.Connect = packets.ConnectParams{
		ProtocolName: []byte("MQTT"), ClientIdentifier: l.ID, Clean: !l.Durable,
		PasswordFlag: l.Token != "", Password: []byte(l.Token),
	}
	p.Properties.ReceiveMaximum, p.Properties.MaximumPacketSize = uint16(l.Credit), uint32(l.MaxSize)
	if l.Durable {
		p.Properties.SessionExpiryInterval, p.Properties.SessionExpiryIntervalFlag = 3600, true
	}
	if x := &p.Connect; will != nil {
		x.WillFlag, x.WillQos, x.WillRetain = true, 1, will.Retain
		x.WillTopic, x.WillPayload = will.To, []byte(will.Body)
		x.WillProperties.ResponseTopic, p.Mods.AllowResponseInfo = will.ReplyTo, true
		x.WillProperties.WillDelayInterval = uint32(will.Delay / time.Second)
	}
	return c, c.ask(p.ConnectEncode)
}

func packet(kind, qos byte) *packets.Packet {
	return &packets.Packet{FixedHeader: packets.FixedHeader{Type: kind, Qos: qos}, ProtocolVersion: 5, PacketID: 1}
}

func addProperty(p *packets.Packet, key string, value any) {
	p.Properties.User = append(p.Properties.User, packets.UserProperty{Key: key, Val: fmt.Sprint(value)})
}

func (c *MQTTClient) read() {
	defer close(c.answers)
	for first, body, err := c.conn.Next(); err == nil; first, body, err = c.conn.Next() {
		p := packet(0, 0)
		Must(0, p.FixedHeader.Decode(first))
		p.FixedHeader.Remaining = len(body)
		Must(0, map[byte]func([]byte) error{
			packets.Connack: p.ConnackDecode, packets.Suback: p.SubackDecode, packets.Unsuback: p.UnsubackDecode,
			packets.Publish: p.PublishDecode, packets.Puback: p.PubackDecode, packets.Disconnect: p.DisconnectDecode,
		}[p.FixedHeader.Type](bytes.Clone(body)))
		if p.FixedHeader.Type == packets.Publish {
			c.receive(p)
		} else {
			c.answers <- p
		}
	}
}

func (c *MQTTClient) receive(p *packets.Packet) {
	d := &Delivery{Body: string(p.Payload), ReplyTo: p.Properties.ResponseTopic, Headers: map[string]string{}}
	d.Expires = p.Properties.MessageExpiryInterval > 0
	for _, u := range p.Properties.User {
		d.Headers[u.Key] = u.Val
	}
	d.Settle = func(o Outcome, reason string) {
		ack := packet(packets.Puback, 0)
		if ack.PacketID = p.PacketID; o != Accept {
			ack.ReasonCode, ack.Properties.ReasonString = packets.ErrUnspecifiedError.Code, reason
		}
		c.write(ack.PubackEncode)
	}
	if !c.login.Manual && p.FixedHeader.Qos > 0 {
		d.Settle(Accept, "")
	}
	c.login.Receive(d)
}

func (c *MQTTClient) write(encode func(*bytes.Buffer) error) {
	var b bytes.Buffer
	Must(0, encode(&b))
	_, _ = c.conn.Write(b.Bytes()) // the reader notices a closed connection
}

func (c *MQTTClient) ask(encode func(*bytes.Buffer) error) error {
	c.write(encode)
	p, open := await(c.answers)
	if !open {
		return ErrDisconnected
	}
	if p.FixedHeader.Type == packets.Disconnect {
		return fmt.Errorf("%#x %s: %w", p.ReasonCode, p.Properties.ReasonString, ErrDisconnected)
	}
	if code := append(p.ReasonCodes, p.ReasonCode)[0]; code >= 0x80 {
		return fmt.Errorf("%#x %s", code, p.Properties.ReasonString)
	}
	return nil
}

// Send implements Client.
func (c *MQTTClient) Send(m Message) error {
	p := packet(packets.Publish, 1)
	p.TopicName, p.Payload, p.FixedHeader.Retain = m.To, []byte(m.Body), m.Retain
	p.Properties.ResponseTopic, p.Mods.AllowResponseInfo = m.ReplyTo, true
	p.Properties.MessageExpiryInterval = uint32((m.TTL + time.Second - 1) / time.Second)
	for key, value := range m.Headers {
		addProperty(p, key, value)
	}
	if m.Priority != nil {
		addProperty(p, "hyroute-priority", *m.Priority)
	}
	if m.Delay > 0 {
		addProperty(p, "hyroute-delay", m.Delay.Milliseconds())
	}
	return c.ask(p.PublishEncode)
}

// Subscribe implements Client.
func (c *MQTTClient) Subscribe(s Source) error {
	if c.filter = s.From; s.Group != "" {
		c.filter = "$share/" + s.Group + "/" + s.From
	}
	p := packet(packets.Subscribe, 1)
	p.Filters = packets.Subscriptions{{Filter: c.filter, Qos: 1}}
	if s.Selector != "" {
		addProperty(p, "hyroute-selector", s.Selector)
	}
	return c.ask(p.SubscribeEncode)
}

func (c *MQTTClient) unsubscribe(filter string) {
	p := packet(packets.Unsubscribe, 1)
	p.Filters = packets.Subscriptions{{Filter: filter}}
	_ = c.ask(p.UnsubscribeEncode) // fails if the node has disconnected it
}

// Flush implements Client.
func (c *MQTTClient) Flush() { c.unsubscribe("nothing") }

// Close implements Client.
func (c *MQTTClient) Close() {
	if c.filter != "" && !c.login.Durable {
		c.unsubscribe(c.filter)
	}
	c.disconnect(packets.CodeDisconnect)
}

// Fail disconnects so that the will is published, at once or after its Delay.
func (c *MQTTClient) Fail() { c.disconnect(packets.CodeDisconnectWillMessage) }

func (c *MQTTClient) disconnect(reason packets.Code) {
	p := packet(packets.Disconnect, 0)
	p.ReasonCode = reason.Code
	c.write(p.DisconnectEncode)
	for range c.answers {
	}
	c.Drop()
}

// Drop implements Client.
func (c *MQTTClient) Drop() { c.conn.Close() }
