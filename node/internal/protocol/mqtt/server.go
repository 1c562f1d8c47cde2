package mqtt

import (
	"cmp"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/address"
)

// Subprotocols lists the WebSocket subprotocols of MQTT.
var Subprotocols = []string{"mqtt", "mqttv3.1"}

const (
	writeTimeout    = 30 * time.Second // write timeout
	maxQueuedOutput = 1024             // queued output items at which reading from the client pauses
	window          = 256              // maximum unsettled deliveries that a session has from one queue
	maxReceived     = 1024             // the server's Receive Maximum: in-flight QoS 1 and 2 messages from a client
	maxAliases      = 64               // the server's Topic Alias Maximum
	maxConnectSize  = 1 << 20          // maximum bytes of a CONNECT, which is read before authentication
	maxReason       = 2048             // maximum bytes of a reason string
	maxBacklog      = 256 << 10        // unwritten payload bytes at which further deliveries are parked
	maxReasons      = 10               // maximum refusals explained in one SUBACK
	bridgeFlag      = 0x80             // protocol version bit of a bridge; implies No Local and Retain As Published
	neverExpires    = 0xffffffff       // the session expiry interval that means "never"
)

// Server serves MQTT clients. Broker, Resolver and Auth must be set.
type Server struct {
	Broker   broker.Broker
	Resolver *destinations.Resolver
	Logger   *slog.Logger  // nil: no logging
	Packet   int           // maximum packet size in bytes; 0: limits.messageSize, or 16 MiB
	Expiry   time.Duration // maximum lifetime of an offline session; 0: limits.sessionExpiry, or a week
	Patience time.Duration // how long a PUBLISH waits for room in a full queue; default 10 s

	Auth   *auth.Authenticator
	Budget *budget.Budget // nil: unlimited
	Drops  *drops.Counter // nil: dropped messages are not reported

	notStored journal.Warning

	mu       sync.Mutex
	sessions map[sessionKey]*session
	shares   map[broker.ID]*share
	// The newest connection of each client ID; it may be waiting for the previous one.
	connections map[sessionKey]*connection
}

// sessionKey identifies a session. Client IDs are scoped to their user.
type sessionKey struct{ user, client string }

func (k sessionKey) queueID() broker.ID {
	return broker.ID{Protocol: destinations.MQTT, User: k.user, Owner: k.client}
}

// shareProtocol is the broker.ID.Protocol of shared subscriptions.
const shareProtocol = "share"

// share is a shared subscription, which ends with its last member.
type share struct {
	queue   broker.Queue
	members int
}

// Serve serves one client until the connection ends, and closes it.
func (s *Server) Serve(conn net.Conn) {
	c := newConnection(s, conn)
	err := c.serve()
	c.leave()
	if s.Logger != nil {
		s.Logger.Debug("MQTT client ended", "remote", conn.RemoteAddr(), "client", c.name.client, "error", err)
	}
}

// errDisconnected means that the client ended the connection with DISCONNECT.
var errDisconnected = errors.New("mqtt: the client disconnected")

// capExpiry limits a requested session expiry interval, in seconds, to the server's maximum.
func (s *Server) capExpiry(seconds uint32) uint32 {
	longest := cmp.Or(s.Expiry, s.Resolver.Limits().SessionExpiry, 7*24*time.Hour)
	return min(seconds, uint32(min(neverExpires-1, int64(longest/time.Second))))
}

func (s *Server) packetLimit() int {
	const protocolLimit = 1<<28 + 4
	return min(cmp.Or(s.Packet, s.Resolver.Limits().MessageSize, 16<<20), protocolLimit)
}

// formOf returns how a client with that filter expects topics to be written.
func (s *Server) formOf(filter string) address.Form {
	read, err := s.Resolver.Read(destinations.MQTT, filter)
	if err != nil { // the configuration has changed since it was stored
		read, _ = s.Resolver.Read(destinations.MQTT, plainFilter)
	}
	return read.Form
}

// plainFilter is an arbitrary filter without a prefix, for looking up the default form of topics.
const plainFilter = "a"

// drop reports a lost message by its topic, which may point into a packet.
func (s *Server) drop(reason drops.Reason, topic string) {
	s.Drops.Add(reason, "MQTT topic "+topic[:min(len(topic), 200)], 1)
}

// attach gives a connection a new or resumed session, and first disconnects any other connection with the same client
// ID. present is the Session Present flag for the CONNACK.
func (s *Server) attach(c *connection, p *packets.Packet) (present bool, err error) {
	name := c.name
	expiry := s.capExpiry(p.Properties.SessionExpiryInterval)
	if c.wantsLastingSession(p) {
		expiry = s.capExpiry(neverExpires)
	}
	s.mu.Lock()
	before := s.connections[name]
	if s.connections == nil {
		s.connections = map[sessionKey]*connection{}
	}
	s.connections[name] = c
	s.mu.Unlock()
	if before != nil {
		before.takeOver()
	}
	s.mu.Lock()
	old := s.sessions[name]
	s.mu.Unlock()
	if old != nil && !p.Connect.Clean {
		claimed := old.claim(c)
		if claimed {
			c.session = old
			old.expiry = expiry
			return c.version > 3, nil // MQTT 3.1 has no Session Present flag
		}
	}
	if old != nil {
		old.end()
	}
	sess, err := newSession(s, name, expiry, nil)
	if err != nil {
		return false, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sessions == nil {
		s.sessions = map[sessionKey]*session{}
		s.shares = map[broker.ID]*share{}
	}
	s.sessions[name] = sess
	c.session = sess
	sess.connection = c
	return false, nil
}

// join adds a member to a shared subscription, which it creates if necessary, and returns the subscription's queue.
func (s *Server) join(id broker.ID, b broker.Binding) (broker.Queue, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	group := s.shares[id]
	if group == nil {
		queue, err := s.Broker.Subscription(id, s.Resolver.Settings(b.Filter))
		if err != nil {
			return nil, err
		}
		if err := queue.TryBind(b); err != nil {
			queue.Delete()
			return nil, err
		}
		group = &share{queue: queue}
		s.shares[id] = group
	}
	group.members++
	return group.queue, nil
}

// leave removes a member from a shared subscription, and deletes the subscription with its last member.
func (s *Server) leave(id broker.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if group := s.shares[id]; group != nil {
		group.members--
		if group.members == 0 {
			delete(s.shares, id)
			group.queue.Delete()
		}
	}
}
