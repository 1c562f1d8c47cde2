package measure

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
)

// natsClient is core NATS over its plain TCP port. It has only requests.
type natsClient struct {
	connection *nats.Conn
	subject    string
}

func connectNATS(o options) (way, error) {
	connection, err := nats.Connect(fmt.Sprintf("nats://127.0.0.1:%d", o.Port))
	if err == nil && o.Role == "b" {
		_, err = connection.Subscribe(o.Room, func(m *nats.Msg) { _ = m.Respond(m.Data) })
	}
	if err != nil {
		return nil, err
	}
	return &natsClient{connection, o.Room}, connection.Flush()
}

func (c *natsClient) address() string { return "" }

func (c *natsClient) send([]byte) error { return errors.New("the subject nats-go has only requests") }

func (c *natsClient) post(ctx context.Context, message []byte) error { return c.request(ctx, message) }

func (c *natsClient) request(ctx context.Context, message []byte) error {
	_, err := c.connection.RequestWithContext(ctx, c.subject, message)
	return err
}
