package mqtt

import (
	"strings"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/inbound"
)

// forwards sends a client's messages of QoS 0 and 1 to peer nodes, and keeps its PUBACKs in order [MQTT-4.6.0-2]. Each
// wait lets the connection read ahead.
type forwards struct {
	connection *connection
	pipeline   inbound.Pipeline
}

// busy reports whether a message waits for a peer's answer.
func (f *forwards) busy() bool { return f.pipeline.Busy() }

// send forwards a message, and acknowledges it when the peer has answered.
func (f *forwards) send(p *packets.Packet, m *broker.Message) (err error) {
	c := f.connection
	kept := &packets.Packet{FixedHeader: p.FixedHeader, PacketID: p.PacketID, TopicName: strings.Clone(p.TopicName)}
	confirm := func(refused error) error { return c.answerPublish(kept, packets.Puback, refused) }
	c.input.Await(func() { err = f.pipeline.Send(c.server.Broker, c.source, m, confirm) })
	return err
}

// acknowledgeInOrder acknowledges a message that was delivered on this node, once peers have answered the earlier ones.
func (f *forwards) acknowledgeInOrder(p *packets.Packet) (err error) {
	if p.FixedHeader.Qos == 0 {
		return nil
	}
	c := f.connection
	id := p.PacketID
	confirm := func(error) error {
		c.acknowledge(packets.Puback, id, packets.CodeSuccess)
		return nil
	}
	c.input.Await(func() { err = f.pipeline.Confirm(c.source, confirm) })
	return err
}

// wait returns when peers have answered all messages, with the error that ends the connection, if any.
func (f *forwards) wait() (err error) {
	if !f.busy() {
		return f.pipeline.Wait()
	}
	f.connection.input.Await(func() { err = f.pipeline.Wait() })
	return err
}

// finish is wait for a connection that has ended, whose input must not be read any further.
func (f *forwards) finish() error { return f.pipeline.Wait() }
