// Package queueclient has minimal STOMP, MQTT and AMQP clients for cases that kill a node under them.
package queueclient

import (
	"context"
	"net"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// A Sender has one message in flight. After an error, the next Send connects again.
type Sender interface {
	// Send returns nil when the node has confirmed the message.
	Send(ctx context.Context, queue, body string) error
}

// A Handler is given each delivery before it is acknowledged.
type Handler func(body string, redelivered bool)

// dial opens a connection that ends with ctx at the latest.
func dial(ctx context.Context, address string) (testclient.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return testclient.Conn{}, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return testclient.NewConn(conn), nil
}
