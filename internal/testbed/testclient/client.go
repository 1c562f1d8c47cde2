// Package testclient has a small client for each of a node's four protocols, behind one interface, for tests against
// a real node. An error is the node's refusal; a connection that fails otherwise panics.
//
// STOMPConn and MQTTConn are the level below, for benchmarks and for tests that choose each frame.
package testclient

import (
	"context"
	"net"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

// Timeout bounds every wait.
var Timeout = timeouts.Long

// The protocols. Those over TCP are named like their listeners.
const (
	Native = "native"
	STOMP  = "stomp"
	MQTT   = "mqtt"
	AMQP   = "amqp"
)

// Protocols lists them all.
var Protocols = []string{Native, STOMP, MQTT, AMQP}

// A Node says where it listens. *server.Server is one.
type Node interface {
	Addr(listener string) net.Addr
	URL() string
}

// A Login is everything that a client connects with.
type Login struct {
	Node    Node
	Domain  string // of the node; empty means localhost
	Token   string // empty for an anonymous client
	ID      string // the client ID, and the name of a durable subscription
	Key     *identity.Key
	Durable bool
	// FirstToken, if set, is what a native client tries before Token.
	FirstToken string
	// Dial, if set, opens the connection of a STOMP, MQTT or AMQP client.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	Receive func(*Delivery)
	Manual  bool // deliveries wait for Settle; otherwise they are acknowledged
	Credit  int  // how many may be unsettled; 0 means many
	MaxSize int  // of a message, in MQTT and AMQP; 0 means any
}

// A Message is what a client sends. MQTT has no groups, and only it and the native protocol can retain.
type Message struct {
	To, Body   string
	ReplyTo    string
	Retain     bool
	Headers    map[string]string
	Priority   *int
	Group      string
	Delay, TTL time.Duration // MQTT rounds TTL up to seconds
	// Indirect sends through a transaction in STOMP, and through the anonymous relay in AMQP.
	Indirect bool
}

// A Source is what a client consumes.
type Source struct {
	From     string
	Group    string // shares the subscription, in MQTT and AMQP
	Selector string
}

// An Outcome settles a delivery.
type Outcome string

// The outcomes. The native protocol cannot Reject, and MQTT cannot Return.
const (
	Accept Outcome = "accept"
	Return Outcome = "return"
	Reject Outcome = "reject"
)

// A Delivery is a received message.
type Delivery struct {
	Body    string
	ReplyTo string
	Headers map[string]string
	Expires bool // it states an expiry in any form
	// Settle sends the outcome without waiting for an answer. The reason may be empty.
	Settle func(o Outcome, reason string)
}

// A Client is one connection.
type Client interface {
	Send(m Message) error
	Subscribe(s Source) error
	// Flush returns once the node has served the earlier acknowledgements and its deliveries so far have arrived.
	Flush()
	Close()
	// Drop closes the connection without a word, as after the node has stopped.
	Drop()
}

// Connect logs in.
func Connect(protocol string, l Login) Client {
	switch protocol {
	case Native:
		return ConnectNative(l)
	case STOMP:
		return ConnectSTOMP(l)
	case MQTT:
		return Must(ConnectMQTT(l, nil))
	}
	return connectAMQP(l)
}

// Must panics on an error.
func Must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (l Login) dial(listener string) Conn {
	if l.Dial == nil {
		l.Dial = new(net.Dialer).DialContext
	}
	conn := Must(l.Dial(context.Background(), "tcp", l.Node.Addr(listener).String()))
	_ = conn.SetDeadline(time.Now().Add(10 * Timeout))
	return NewConn(conn)
}

// await returns the next answer, or false if the connection has ended.
func await[T any](answers <-chan T) (T, bool) {
	select {
	case answer, open := <-answers:
		return answer, open
	case <-time.After(Timeout):
		panic("the node does not answer")
	}
}
