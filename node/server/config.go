package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/pemfile"
	"github.com/hyroute/hyroute/node"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn"
	"github.com/hyroute/hyroute/node/turn"
)

// Config describes a node. It must choose a storage. With nothing else, it is a node for the domain localhost that has
// no listeners, and serves only its own computer.
type Config struct {
	Domain string // the domain in the clients' addresses; default: localhost

	// These are the addresses to listen on. An empty address disables its listener.
	Listen  string // HTTP and WebSocket; without it, mount the Server in your own http.Server
	STOMP   string // TCP; STOMP, MQTT and AMQP over WebSocket are always served
	MQTT    string
	AMQP    string
	Metrics string // HTTP: /metrics, /healthz and /readyz
	STUN    string // UDP

	// Set one of DataDir, NATS and InMemory (docs/durability.md).
	DataDir        string        // folder for an embedded NATS server
	InMemory       bool          // store nothing, so that a restart loses all messages and logs
	Cluster        *Cluster      // joins the embedded server with those of two other nodes
	NATS           *NATS         // external NATS servers, instead of DataDir
	ClusterTimeout time.Duration // how long a node may be silent before it counts as failed; default: 2 s

	ConfigFile string               // YAML, as for hyroute serve --config; Reload reads it again
	Settings   *destinations.Config // the configuration as a value; set at most one of ConfigFile and Settings
	TLS        destinations.TLS     // overrides the configuration's tls section

	// Anonymous admits everyone, as `auth.anonymous: true` does. A node that other computers can reach needs that, or
	// logins (docs/access.md).
	Anonymous bool

	TURN           *turn.Config     // nil: no TURN server. Realm defaults to Domain
	ICEServers     []node.ICEServer // external STUN and TURN servers; clients get their passwords
	PublicURL      string           // the WebSocket URL that clients use, if the node is behind a proxy
	Origins        []string         // hosts whose pages may connect; empty: all, but see docs/node.md#local-pages
	TrustedProxies []netip.Prefix   // proxies whose X-Forwarded-For header gives the client's address
	Web            fs.FS            // static files; nil: none
	API            bool             // serve the HTTP API at /api/v1/ (docs/http-api.md)
	Console        fs.FS            // files to serve at /console/, with the API's GET routes (docs/console.md)
	Pprof          bool             // serve Go's profiles at /debug/pprof/ on the Metrics listener
	AllowUnsigned  bool             // admit runtimes without a key
	OfflineAfter   time.Duration    // how long a silent runtime still counts as online; default: 40 s
	RoomGrace      time.Duration    // how long a disconnected room member stays in the room; default: 4 s
	DrainDelay     time.Duration    // how long Close keeps serving after /readyz begins to fail
	QueueMetrics   string           // pattern of the queues and topics that get metrics of their own; empty: none
	Acceptors      []Acceptor       // additional protocols
	Logger         *slog.Logger     // nil: no log. The node does not wait for it (docs/monitoring.md)

	// TURNServers are external TURN servers that share a secret with the node, beside those of the configuration.
	// Clients get credentials that expire, and never the secret.
	TURNServers []destinations.TURNServer

	// ManageMemory is for a node that has its process to itself. It tunes the garbage collector to limits.memory, and
	// refuses new clients when the process nears the memory of its container or computer (docs/node-limits.md).
	ManageMemory bool
}

func (c *Config) fill() error {
	c.Domain = strings.ToLower(cmp.Or(c.Domain, "localhost"))
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.ConfigFile != "" && c.Settings != nil {
		return errors.New("server: set either ConfigFile or Settings, not both")
	}
	if c.RoomGrace < 0 {
		return fmt.Errorf("--room-grace must not be negative, got %v", c.RoomGrace)
	}
	if c.Pprof && c.Metrics == "" {
		return errors.New("server: Pprof needs Metrics, the listener that serves the profiles")
	}
	if err := c.checkConsole(); err != nil {
		return err
	}
	listeners := map[string]string{HTTP: c.Listen, Metrics: c.Metrics, STUN: c.STUN, TURN: ""}
	if c.TURN != nil {
		listeners[TURN] = c.TURN.Listen
	}
	for _, a := range c.acceptors() {
		if _, taken := listeners[a.Name]; taken || a.Name == "" || a.New == nil {
			return fmt.Errorf("server: acceptor %q needs a unique Name and a New function", a.Name)
		}
		listeners[a.Name] = a.Listen
	}
	for name, listen := range listeners {
		if _, _, err := net.SplitHostPort(listen); err != nil && listen != "" {
			return &ListenError{name, listen, errors.New("expected host:port or :port")}
		}
	}
	if err := c.checkStorage(); err != nil {
		return err
	}
	if err := c.checkMistakes(); err != nil {
		return err
	}
	return c.checkFolder()
}

func (c *Config) node(limits destinations.Limits) node.Config {
	n := node.Config{
		Domain: c.Domain, URL: c.PublicURL, Origins: c.Origins, ICEServers: c.ICEServers, Web: c.Web,
		AllowUnsigned: c.AllowUnsigned, Logger: c.Logger, Limits: nodeLimits(limits),
	}
	n.Limits.OfflineAfter(c.OfflineAfter)
	return n
}

func nodeLimits(l destinations.Limits) node.Limits {
	return node.Limits{
		Clients: l.Connections + auth.SpareSockets, Entries: l.Names, Allocations: l.Names,
		AllEntries: l.RegistryEntries,
		EntrySize:  l.EntrySize, Message: l.JSONMessageSize, FrameQueue: l.RelayBuffer, Queue: l.SendBuffer,
		Subscriptions: math.MaxInt, // the authenticator enforces this limit, and applies reloaded values
	}
}

// Check validates a configuration and the files that it names, and returns the warnings that Start would log.
// It opens no socket and writes no file.
func Check(c Config) (warnings []string, err error) {
	if err := c.fill(); err != nil {
		return nil, err
	}
	s, err := loadSettings(&c)
	if err = cmp.Or(err, c.requireStorageChoice()); err != nil {
		return nil, err
	}
	return c.warnings(s), nil
}

func (c *Config) warnings(s *settings) (all []string) {
	all = slices.Concat(c.fileWarnings(s), c.publicPasswordWarnings(s))
	if c.listensBeyondLoopback() && s.certificate == nil && (len(s.Users) > 0 || s.Auth.JWT != nil) {
		all = append(all, "passcodes and tokens travel unencrypted unless a proxy adds TLS; see --tls-cert")
	}
	if c.Cluster != nil && !c.Cluster.listensOnListedPort() {
		all = append(all, "no address in --cluster has the port of --cluster-listen, so members may not reach this one")
	}
	if beyondLoopback(c.Metrics) {
		all = append(all, "the metrics listener is not on loopback and needs no login")
	}
	if c.Pprof && beyondLoopback(c.Metrics) {
		all = append(all, "with --pprof, anyone who can reach the metrics listener can profile the node and slow it down")
	}
	if c.STUN == "" && c.TURN == nil && len(c.ICEServers) == 0 && len(s.turn.servers) == 0 {
		all = append(all, "no STUN server is set, so clients on different networks stay on the relay; add --stun or --ice")
	}
	return all
}

func (c *Config) fileWarnings(s *settings) (all []string) {
	for _, warning := range s.Warnings() {
		all = append(all, cmp.Or(c.ConfigFile, "settings")+": "+warning)
	}
	for _, webhook := range s.webhooks {
		if warning := webhook.Warning(); warning != "" {
			all = append(all, cmp.Or(c.ConfigFile, "settings")+": "+warning)
		}
	}
	all = append(all, s.turn.warnings...)
	all = append(all, c.pemWarnings(s)...)
	if s.Limits.Disk != 0 && c.DataDir == "" && c.NATS == nil {
		all = append(all, cmp.Or(c.ConfigFile, "settings")+": limits.disk has no effect with --memory")
	}
	if available := budget.Available(); available > 0 && int64(s.Limits.Memory) > available {
		all = append(all, fmt.Sprintf("%s: limits.memory is %d MiB, but this container or computer has only %d MiB, so the "+
			"node may be killed before it refuses a message; set at most half of that, or leave it out",
			cmp.Or(c.ConfigFile, "settings"), s.Limits.Memory>>20, available>>20))
	}
	return all
}

// pemWarnings names the broken blocks and expired certificates in the files that the node uses.
func (c *Config) pemWarnings(s *settings) []string {
	all := s.rules.Warnings()
	if s.certificate != nil {
		all = append(all, s.certificate.inUse().Warnings(time.Now())...)
	}
	if c.NATS != nil {
		all = append(all, natsconn.External(*c.NATS).Warnings()...)
	}
	for _, warning := range pemfile.SingleKeyWarnings(s.Node.Key) {
		all = append(all, "node.key: "+warning)
	}
	return all
}
