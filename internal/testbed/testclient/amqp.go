package testclient

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/Azure/go-amqp"
)

type amqpClient struct {
	login   Login
	conn    *amqp.Conn
	session *amqp.Session
	senders map[string]*amqp.Sender
	flows   chan struct{} // see flowWatcher
}

// A flowWatcher signals that a flow frame, which grants credit, was written. The library sends a receiver's first one
// in the background, where the frames of later calls can overtake it.
type flowWatcher struct {
	net.Conn
	flows chan<- struct{}
}

// Write relies on the library writing one frame at a time.
func (w flowWatcher) Write(frame []byte) (int, error) {
	const headerSize, flowDescriptor = 8, "\x00\x53\x13"
	n, err := w.Conn.Write(frame)
	if n > headerSize && bytes.HasPrefix(frame[headerSize:], []byte(flowDescriptor)) {
		select {
		case w.flows <- struct{}{}:
		default:
		}
	}
	return n, err
}

func connectAMQP(l Login) *amqpClient {
	c := &amqpClient{login: l, senders: map[string]*amqp.Sender{}, flows: make(chan struct{}, 1)}
	options := &amqp.ConnOptions{ContainerID: l.ID, SASLType: amqp.SASLTypeAnonymous()}
	if l.Token != "" {
		options.SASLType = amqp.SASLTypePlain("anyone", l.Token)
	}
	c.conn = Must(amqp.NewConn(context.Background(), flowWatcher{l.dial(AMQP).Conn, c.flows}, options))
	c.session = Must(c.conn.NewSession(context.Background(), nil))
	return c
}

func (c *amqpClient) Send(m Message) (err error) {
	to, out := m.To, encodeAMQP(m)
	if m.Indirect {
		out.Properties.To, to = &m.To, ""
	}
	if c.senders[to] == nil {
		if c.senders[to], err = c.session.NewSender(context.Background(), to, nil); err != nil {
			return err
		}
	}
	return c.senders[to].Send(context.Background(), out, nil)
}

func encodeAMQP(m Message) *amqp.Message {
	out := amqp.NewMessage([]byte(m.Body))
	out.Header, out.Properties = &amqp.MessageHeader{Priority: 4, TTL: m.TTL}, &amqp.MessageProperties{}
	if m.Priority != nil {
		out.Header.Priority = uint8(*m.Priority)
	}
	if m.TTL > 0 { // as JMS clients do
		out.Properties.AbsoluteExpiryTime = new(time.Now().Add(m.TTL))
	}
	if m.ReplyTo != "" {
		out.Properties.ReplyTo = &m.ReplyTo
	}
	if m.Group != "" {
		out.Properties.GroupID = &m.Group
	}
	if m.Delay > 0 {
		out.Annotations = amqp.Annotations{"x-opt-delivery-delay": m.Delay.Milliseconds()}
	}
	out.ApplicationProperties = map[string]any{}
	for key, value := range m.Headers {
		out.ApplicationProperties[key] = value
	}
	return out
}

func (c *amqpClient) Subscribe(s Source) error {
	l := c.login
	o := &amqp.ReceiverOptions{Name: l.ID, Credit: int32(cmp.Or(l.Credit, 500)), MaxMessageSize: uint64(l.MaxSize)}
	if !l.Manual {
		o.RequestedSenderSettleMode = amqp.SenderSettleModeSettled.Ptr()
	}
	if l.Durable {
		o.SourceDurability, o.SourceExpiryPolicy = amqp.DurabilityUnsettledState, amqp.ExpiryPolicyNever
	}
	if s.Group != "" {
		o.Name, o.SourceCapabilities = s.Group+"|"+l.ID, []string{"shared", "global"}
	}
	if s.Selector != "" {
		o.Filters = []amqp.LinkFilter{amqp.NewSelectorFilter(s.Selector)}
	}
	select {
	case <-c.flows: // of an earlier receiver
	default:
	}
	receiver, err := c.session.NewReceiver(context.Background(), s.From, o)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			m, err := receiver.Receive(context.Background(), nil)
			if err != nil {
				return
			}
			l.Receive(decodeAMQP(receiver, m))
		}
	}()
	select {
	case <-c.flows:
	case <-ended:
	}
	return nil
}

func decodeAMQP(from *amqp.Receiver, m *amqp.Message) *Delivery {
	text, _ := m.Value.(string)
	d := &Delivery{Body: text + string(slices.Concat(m.Data...)), Headers: map[string]string{}}
	for key, value := range m.ApplicationProperties {
		d.Headers[key] = fmt.Sprint(value)
	}
	if m.Properties != nil && m.Properties.ReplyTo != nil {
		d.ReplyTo = *m.Properties.ReplyTo
	}
	d.Expires = m.Header != nil && m.Header.TTL > 0 || m.Properties != nil && m.Properties.AbsoluteExpiryTime != nil
	d.Settle = func(o Outcome, reason string) {
		switch ctx := context.Background(); o {
		case Accept:
			Must(0, from.AcceptMessage(ctx, m))
		case Return:
			Must(0, from.ModifyMessage(ctx, m, &amqp.ModifyMessageOptions{DeliveryFailed: true}))
		default:
			Must(0, from.RejectMessage(ctx, m, &amqp.Error{Condition: "test:rejected", Description: reason}))
		}
	}
	return d
}

func (c *amqpClient) Flush() {
	Must(0, Must(c.conn.NewSession(context.Background(), nil)).Close(context.Background()))
}

// Close ends the session first, because the library does not wait for the answer to closing a connection.
func (c *amqpClient) Close() {
	_ = c.session.Close(context.Background())
	c.Drop()
}

func (c *amqpClient) Drop() { c.conn.Close() }
