package natsconn

import (
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A destination is the server for a connection's next attempt to reconnect.
type destination struct{ url atomic.Pointer[url.URL] }

// pick implements nats.ReconnectToServerHandler. Without a destination, the client chooses as usual.
func (d *destination) pick(pool []nats.Server, _ nats.ServerInfo) (*nats.Server, time.Duration) {
	wanted := d.url.Swap(nil)
	i := slices.IndexFunc(pool, func(s nats.Server) bool { return wanted != nil && s.URL.Host == wanted.Host })
	if i < 0 {
		return nil, 0
	}
	return &pool[i], 0
}

// Servers returns the addresses of the external servers that the connection knows. They may hold credentials.
func (c *Conn) Servers() (urls []*url.URL) {
	for _, s := range c.NATS.ServerPool() {
		urls = append(urls, s.URL)
	}
	return urls
}

// MoveTo reconnects to one of the Servers. Messages in flight may be lost.
func (c *Conn) MoveTo(server *url.URL) error {
	c.next.url.Store(server)
	return c.NATS.ForceReconnect()
}

// Probe opens a connection like this one to one of the Servers. It does not reconnect, and logs nothing.
func (c *Conn) Probe(server *url.URL, timeout time.Duration) (*Conn, error) {
	o := c.NATS.Opts
	o.Url = server.String()
	o.Servers = nil
	o.AllowReconnect = false
	o.Timeout = timeout
	o.CustomDialer = strictDialer{timeout}
	o.DisconnectedErrCB = nil
	o.ReconnectToServerCB = nil
	o.AsyncErrorCB = func(*nats.Conn, *nats.Subscription, error) {}
	nc, err := o.Connect()
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc)
	if err != nil {
		nc.Close()
		return nil, err
	}
	return &Conn{NATS: nc, JetStream: js, Replicas: c.Replicas, Logger: c.Logger, token: c.token}, nil
}
