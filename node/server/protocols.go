package server

import (
	"log/slog"
	"net"

	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/connections"
	"github.com/hyroute/hyroute/node/internal/feed"
	"github.com/hyroute/hyroute/node/internal/logouts"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp"
	"github.com/hyroute/hyroute/node/internal/protocol/mqtt"
	"github.com/hyroute/hyroute/node/internal/protocol/native"
	"github.com/hyroute/hyroute/node/internal/protocol/stomp"
	"github.com/hyroute/hyroute/node/internal/rooms"
	"github.com/hyroute/hyroute/node/internal/wallclock"
	"github.com/hyroute/hyroute/node/internal/workers"
)

// An Acceptor adds a protocol to a node. The server provides listeners, TLS and WebSocket framing.
type Acceptor struct {
	Name         string   // for logs and Server.Addr
	Listen       string   // TCP address; empty: WebSocket only
	Subprotocols []string // the WebSocket subprotocols that select this protocol at /ws
	// New is called whenever the node loads the queues: at the start, and on a durable node also after a storage
	// failure or a failover. It returns a function that serves one connection until the connection ends. That function
	// admits the client with Services.Auth, and learns of revocation and shutdown from the login's OnEnd.
	New func(Services) func(net.Conn)
}

// Services are the parts of a node that all protocols share.
type Services struct {
	Broker   broker.Broker // also forwards sends to peer nodes
	Resolver *destinations.Resolver
	Auth     *auth.Authenticator
	Budget   *budget.Budget
	Drops    *drops.Counter
	Logger   *slog.Logger

	native  *native.Service // nil until it is created
	node    *node.Node      // nil until it is created
	windows *feed.Connections
	logouts *logouts.Table
	clients *connections.Directory
	objects *workers.Dialer
	clock   *wallclock.Clock
	runs    rooms.RunRecord // nil unless the clock is recorded
	events  *eventSources   // nil if the node publishes no events
	rooms   *nodeRooms      // nil on a single node
	topics  *nodeTopics     // nil on a single node
	network *memnet.Network // nil, except in tests
}

// Names of the built-in listeners, for Server.Addr and ListenError.
const (
	HTTP    = "http"
	STOMP   = destinations.STOMP
	MQTT    = destinations.MQTT
	AMQP    = destinations.AMQP
	Metrics = "metrics"
	STUN    = "stun"
	TURN    = "turn"
)

func (c *Config) acceptors() []Acceptor {
	return append([]Acceptor{
		{Name: STOMP, Listen: c.STOMP, Subprotocols: stomp.Subprotocols, New: newSTOMP},
		{Name: MQTT, Listen: c.MQTT, Subprotocols: mqtt.Subprotocols, New: newMQTT},
		{Name: AMQP, Listen: c.AMQP, Subprotocols: amqp.Subprotocols, New: newAMQP},
	}, c.Acceptors...)
}

func newSTOMP(s Services) func(net.Conn) {
	return (&stomp.Server{
		Broker: s.Broker, Resolver: s.Resolver, Auth: s.Auth, Budget: s.Budget, Drops: s.Drops, Logger: s.Logger,
	}).Serve
}

func newAMQP(s Services) func(net.Conn) {
	return (&amqp.Server{
		Broker: s.Broker, Resolver: s.Resolver, Auth: s.Auth, Budget: s.Budget, Drops: s.Drops, Logger: s.Logger,
	}).Serve
}

func mqttServer(s Services) *mqtt.Server {
	return &mqtt.Server{
		Broker: s.Broker, Resolver: s.Resolver, Auth: s.Auth, Budget: s.Budget, Drops: s.Drops, Logger: s.Logger,
	}
}

func newMQTT(s Services) func(net.Conn) {
	server := mqttServer(s)
	server.Restore()
	s.native.Sessions = server
	return server.Serve
}
