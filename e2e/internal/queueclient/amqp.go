package queueclient

import (
	"context"

	"github.com/Azure/go-amqp"
)

// AMQP sends unsettled messages over an anonymous link.
type AMQP struct {
	Address string

	conn   *amqp.Conn
	sender *amqp.Sender
}

func (c *AMQP) connect(ctx context.Context) (*amqp.Session, error) {
	if c.conn != nil {
		c.conn.Close()
	}
	socket, err := dial(ctx, c.Address)
	if err != nil {
		return nil, err
	}
	if c.conn, err = amqp.NewConn(ctx, socket.Conn, &amqp.ConnOptions{SASLType: amqp.SASLTypeAnonymous()}); err != nil {
		return nil, err
	}
	return c.conn.NewSession(ctx, nil)
}

// Send implements Sender.
func (c *AMQP) Send(ctx context.Context, queue, body string) error {
	if c.sender == nil {
		session, err := c.connect(ctx)
		if err != nil {
			return err
		}
		if c.sender, err = session.NewSender(ctx, "", nil); err != nil {
			return err
		}
	}
	m := amqp.NewMessage([]byte(body))
	m.Header, m.Properties = &amqp.MessageHeader{Durable: true, Priority: 4}, &amqp.MessageProperties{To: &queue}
	err := c.sender.Send(ctx, m, nil)
	if err != nil {
		c.sender = nil
	}
	return err
}

// Consume returns when the connection ends.
func (c *AMQP) Consume(ctx context.Context, queue string, handle Handler) error {
	session, err := c.connect(ctx)
	if err != nil {
		return err
	}
	receiver, err := session.NewReceiver(ctx, queue, &amqp.ReceiverOptions{Credit: 64})
	for err == nil {
		var m *amqp.Message
		if m, err = receiver.Receive(ctx, nil); err == nil {
			text, _ := m.Value.(string)
			handle(text+string(m.GetData()), m.Header != nil && m.Header.DeliveryCount > 0)
			err = receiver.AcceptMessage(ctx, m)
		}
	}
	return err
}
