package queueclient

import (
	"context"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// MQTT publishes with QoS 2 in a persistent MQTT 3.1.1 session. After an error, Send must be given the same message.
// It always uses one packet id, so a node that remembers an id for too long loses a message.
type MQTT struct {
	Address, ClientID string

	socket   *testclient.MQTTConn
	flags    byte // of the next PUBLISH
	received bool // the node has sent PUBREC
}

// Send implements Sender.
func (c *MQTT) Send(ctx context.Context, queue, body string) (err error) {
	if c.socket == nil {
		c.socket = &testclient.MQTTConn{}
		if c.socket.Conn, err = dial(ctx, c.Address); err != nil {
			c.socket = nil
			return err
		}
		_, err = c.socket.Login(c.ClientID, 0, nil)
	}
	id := []byte{0, 1}
	if err == nil && !c.received {
		first := testclient.MQTTPublish | testclient.QoS2 | c.flags
		c.socket.Put(first, testclient.MQTTString("queue:///"+queue), id, []byte(body))
		_, err = c.socket.Expect(testclient.MQTTPubrec)
		c.flags = testclient.Repeated
	}
	if err == nil {
		c.socket.Put(testclient.MQTTPubrel, id)
		_, err = c.socket.Expect(testclient.MQTTPubcomp)
		c.flags, c.received = 0, err != nil
	}
	if err != nil {
		c.socket.Close()
		c.socket = nil
	}
	return err
}
