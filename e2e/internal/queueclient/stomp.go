package queueclient

import (
	"context"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// STOMP sends with receipts.
type STOMP struct {
	Address  string
	ClientID string // needed for a durable subscription
	socket   *testclient.STOMPConn
}

func (c *STOMP) connect(ctx context.Context) error {
	if c.socket != nil {
		return nil
	}
	conn, err := dial(ctx, c.Address)
	if err != nil {
		return err
	}
	var headers []string
	if c.socket = (&testclient.STOMPConn{Conn: conn}); c.ClientID != "" {
		headers = []string{"client-id:" + c.ClientID}
	}
	_, err = c.socket.Login("localhost", headers...)
	return c.closeAfter(err)
}

func (c *STOMP) closeAfter(err error) error {
	if err != nil {
		c.socket.Close()
		c.socket = nil
	}
	return err
}

// Send implements Sender.
func (c *STOMP) Send(ctx context.Context, queue, body string) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	return c.closeAfter(c.socket.Ask("SEND\ndestination:/queue/"+queue, []byte(body)))
}

// Consume returns when the connection ends.
func (c *STOMP) Consume(ctx context.Context, queue string, handle Handler) error {
	if err := c.connect(ctx); err != nil {
		return err
	}
	for c.socket.Put("SUBSCRIBE\nid:1\nack:client-individual\ndestination:/queue/"+queue, nil); ; {
		message, err := c.socket.Expect("MESSAGE")
		if err != nil {
			return c.closeAfter(err)
		}
		_, body := message.Split()
		handle(string(body), message.Header("redelivered") == "true")
		c.socket.Put("ACK\nid:"+message.Header("ack"), nil)
	}
}
