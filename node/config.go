package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"path"
	"strings"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
)

// DefaultPolicy is the default Content-Security-Policy of the page. It allows the page's own scripts and WebAssembly,
// and connections to any node.
const DefaultPolicy = "default-src 'self'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; " +
	"connect-src 'self' ws: wss: http: https:; worker-src 'self' blob:; object-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'self'"

// Config configures a Node. Only Domain is required.
type Config struct {
	Domain        string      // the domain served, as in addresses: "example.org", "localhost:8080"
	ICEServers    []ICEServer // sent to each runtime on open and listed in the catalogue, with their passwords
	Issuer        Issuer      // adds an ICE server with time-limited credentials; nil: none
	Web           fs.FS       // static files of the web page; nil: no page
	Policy        string      // Content-Security-Policy of the page; empty: DefaultPolicy
	URL           string      // public WebSocket URL, such as "wss://example.org/ws"; empty: taken from each request
	AllowUnsigned bool        // also accept an open without a signature, as reTHINK runtimes send it
	// Origins are patterns for the hosts whose pages may connect, such as "*.example.org". Empty allows all origins.
	// That is safe against cross-site requests, because a runtime authenticates with its key and the node accepts no
	// cookies.
	Origins []string
	// Protocols maps other WebSocket subprotocols, such as v12.stomp and mqtt, to their handlers. A handler serves one
	// connection until it ends, and must close it.
	Protocols map[string]func(net.Conn)
	Logger    *slog.Logger  // nil: no logging. Payloads are never logged
	Engine    engine.Engine // registry store and message bus; nil: an engine.Memory
	Clock     Clock         // nil: the system clock
	Limits    Limits

	Auth   *auth.Authenticator // nil: everyone is admitted and may register any free name
	Budget *budget.Budget      // for registry entries, subscriptions and buffers; nil: unlimited
	Drops  *drops.Counter      // nil: dropped messages are not counted
	Waker  Waker               // connects runtimes on demand; nil: every runtime connects by itself
	// STUNPort is the UDP port of a STUN server on the node's host, or 0 if there is none. Clients are told the host
	// name of URL, or else the one by which they reached the node.
	STUNPort int
	// Cluster replaces Engine, which must then be nil, and is closed with the node. It is nil for a single node.
	Cluster Cluster
	// TopicService is the address at which this node serves its own clients' non-durable subscriptions, or zero.
	TopicService address.Address
}

// Limits bound the resources that clients can use. A zero field gets its default, which follows the semicolon in the
// field's comment.
type Limits struct {
	Clients       int           // concurrent sockets; 16384
	Message       int           // bytes of a JSON message; 1 MiB
	Frame         int           // bytes of a session frame; 64 KiB
	FrameQueue    int           // bytes queued for a client above which frames to it are refused; see DefaultFrameQueue
	Queue         int           // bytes queued for a client above which it is closed as too slow; 4 MiB
	Errors        int           // invalid binary messages after which a socket is closed; 16
	Subscriptions int           // subscribed addresses per runtime; 4096
	Allocations   int           // allocated addresses per runtime; 1024
	Entries       int           // registry entries per runtime; 1024
	AllEntries    int           // registry entries in an engine.Memory; 1048576
	EntrySize     int           // bytes of the value of a registry entry; 4096
	OpenLimit     time.Duration // time for a new client to open a runtime; 30 s
	PingEvery     time.Duration // interval at which silent clients are pinged; 10 s
	PingLimit     time.Duration // timeout of a ping, and of each write to a client; 10 s
	CloseLimit    time.Duration // time for a client to complete the closing handshake; 2 s
	AbsentAfter   time.Duration // time without a socket until a runtime's entries become disconnected; 10 s
	ForgetAfter   time.Duration // time without a socket during which a runtime can re-open its session; 60 s
	KeepEntry     time.Duration // retention time of a disconnected registry entry; 24 h

	growFrameQueue bool // FrameQueue was left at its default
}

// Defaults of Limits.FrameQueue and Limits.Queue. If FrameQueue is left zero, both limits grow by up to 16 MiB for a
// client that reads fast.
const (
	DefaultFrameQueue = 1 << 20
	DefaultQueue      = 4 << 20
)

// OfflineAfter sets PingEvery, PingLimit and AbsentAfter so that a runtime that stops responding is marked disconnected
// within d. Each gets a quarter of d: up to two ping intervals pass before the ping is sent, then the ping times out,
// and then the runtime has AbsentAfter to reconnect.
func (l *Limits) OfflineAfter(d time.Duration) {
	l.PingEvery = d / 4
	l.PingLimit = d / 4
	l.AbsentAfter = d / 4
}

// fill sets the defaults and validates the limits.
func (l *Limits) fill() error {
	l.growFrameQueue = l.growFrameQueue || l.FrameQueue == 0
	return cmp.Or(
		fillLimit("Clients", &l.Clients, 16384, 1),
		fillLimit("Message", &l.Message, 1<<20, 1024),
		fillLimit("Frame", &l.Frame, 64<<10, 1024),
		fillLimit("FrameQueue", &l.FrameQueue, DefaultFrameQueue, 1024),
		fillLimit("Queue", &l.Queue, DefaultQueue, 1024),
		fillLimit("Errors", &l.Errors, 16, 1),
		fillLimit("Subscriptions", &l.Subscriptions, 4096, 1),
		fillLimit("Allocations", &l.Allocations, 1024, 1),
		fillLimit("Entries", &l.Entries, 1024, 1),
		fillLimit("AllEntries", &l.AllEntries, 1<<20, 1),
		fillLimit("EntrySize", &l.EntrySize, 4096, 1),
		fillLimit("OpenLimit", &l.OpenLimit, 30*time.Second, 1),
		fillLimit("PingEvery", &l.PingEvery, 10*time.Second, 1),
		fillLimit("PingLimit", &l.PingLimit, 10*time.Second, 1),
		fillLimit("CloseLimit", &l.CloseLimit, 2*time.Second, 1),
		fillLimit("AbsentAfter", &l.AbsentAfter, 10*time.Second, 1),
		fillLimit("ForgetAfter", &l.ForgetAfter, 60*time.Second, 1),
		fillLimit("KeepEntry", &l.KeepEntry, 24*time.Hour, 1),
	)
}

func fillLimit[T int | time.Duration](name string, field *T, byDefault, atLeast T) error {
	*field = cmp.Or(*field, byDefault)
	if *field >= atLeast {
		return nil
	}
	if _, duration := any(atLeast).(time.Duration); duration {
		return fmt.Errorf("node: Limits.%s must be positive, got %v", name, *field)
	}
	return fmt.Errorf("node: Limits.%s must be at least %d, got %d", name, atLeast, *field)
}

// fill sets the defaults and validates the configuration.
func (c *Config) fill() error {
	c.Domain = strings.ToLower(c.Domain)
	entity, err := address.Parse("hyperty://" + c.Domain + "/x")
	if err != nil || entity.Domain() != c.Domain || entity.Path() != "/x" || entity.Class() != address.Entity {
		return fmt.Errorf("node: invalid domain %q: expected a host name such as example.org", c.Domain)
	}
	if err := c.Limits.fill(); err != nil {
		return err
	}
	for _, origin := range c.Origins {
		if _, err := path.Match(origin, ""); err != nil || origin == "" {
			return fmt.Errorf("node: invalid origin pattern %q: expected a host such as example.org or *.example.org", origin)
		}
	}
	c.Policy = cmp.Or(c.Policy, DefaultPolicy)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Auth == nil {
		rules, err := auth.NewRules(c.Domain, destinations.Config{Limits: destinations.Limits{
			Connections: c.Limits.Clients, PerConnection: destinations.Quota{Subscriptions: c.Limits.Subscriptions},
		}})
		if err != nil {
			return err
		}
		c.Auth = auth.New(rules, auth.Options{})
	}
	if c.Clock == nil {
		c.Clock = systemClock{}
	}
	if c.Cluster != nil {
		if c.Engine != nil {
			return errors.New("node: set either Engine or Cluster")
		}
		c.Engine = c.Cluster
	}
	if c.Engine == nil {
		c.Engine = engine.NewMemory(c.Limits.AllEntries)
	}
	return nil
}

// A Clock is the node's time source for registry entries, disconnected sessions and ICE credentials. Socket timeouts
// always use real time.
type Clock interface {
	Now() time.Time
	// AfterFunc calls f in its own goroutine after d, unless stop is called first.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }

func (systemClock) AfterFunc(d time.Duration, f func()) func() bool { return time.AfterFunc(d, f).Stop }
