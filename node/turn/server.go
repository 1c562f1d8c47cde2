package turn

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"

	"github.com/hyroute/hyroute/internal/turnrest"
	"github.com/hyroute/hyroute/node"
)

// Config configures a Server. Only Realm must be set.
type Config struct {
	Realm   string     // the node's domain
	Listen  string     // UDP address; empty: :3478
	IP      netip.Addr // advertised to clients; zero: the address in Listen, or else PublicIP
	Ports   PortRange  // ports of relayed addresses; zero: 49152-65535
	Private bool       // also relay to private and loopback addresses: for tests and trusted networks
	Limits  Limits
	Logger  *slog.Logger // for allocations and refusals; it must not block. nil: none
	Users   Users        // nil: credentials are valid until they expire
}

// Users lets the node revoke credentials before they expire. Its methods are safe for concurrent use.
type Users interface {
	// Active reports whether a user may still create and refresh allocations.
	Active(user string) bool
}

// PortRange is an inclusive range of ports.
type PortRange struct{ First, Last uint16 }

func (r PortRange) size() int { return int(r.Last) - int(r.First) + 1 }

// Limits bounds the resources that clients can use. A field that is zero has its default.
type Limits struct {
	Lifetime   time.Duration // of credentials; default 24 h
	PerUser    int           // allocations of one runtime, which needs one or two per peer connection; default 128
	PerAddress int           // allocations of one IPv4 address or one IPv6 /64; default 512
}

// Server is a running TURN server. Its methods are safe for concurrent use.
type Server struct {
	server   *turn.Server
	listener *listener
	users    Users
	secret   secret
	urls     []string
	ip       netip.Addr
	private  bool // ip belongs to a private network
	limits   Limits
	ports    PortRange
	quota    *quota
	usage    *usage
}

// Start starts a server. It fails if the configuration is invalid, the address is in use, or this host has no address
// that clients could reach.
func Start(c Config) (*Server, error) {
	if err := c.fill(); err != nil {
		return nil, err
	}
	socket, err := net.ListenPacket("udp", c.Listen)
	if err != nil {
		return nil, fmt.Errorf("turn: listen at %s: %w", c.Listen, err)
	}
	at := socket.LocalAddr().(*net.UDPAddr).AddrPort()
	if !c.IP.IsValid() && !at.Addr().IsUnspecified() {
		c.IP = at.Addr().Unmap()
	} else if !c.IP.IsValid() {
		if c.IP, err = PublicIP(); err != nil {
			return nil, errors.Join(err, socket.Close())
		}
	}
	s := &Server{
		listener: newListener(socket.(*net.UDPConn)),
		users:    c.Users,
		secret:   newSecret(c.Realm),
		ip:       c.IP,
		private:  isPrivate(c.IP),
		urls:     []string{"turn:" + netip.AddrPortFrom(c.IP, at.Port()).String() + "?transport=udp"},
		limits:   c.Limits,
		ports:    c.Ports,
		quota:    newQuota(c.Limits),
		usage:    newUsage(c.Logger),
	}
	allowed := newDestinations(c.IP, c.Private)
	s.server, err = turn.NewServer(turn.ServerConfig{
		Realm:        c.Realm,
		AuthHandler:  s.authenticate,
		QuotaHandler: s.mayAllocate,
		EventHandler: turn.EventHandler{
			OnAuth: s.authenticated, OnAllocationCreated: s.created, OnAllocationDeleted: s.deleted,
		},
		PacketConnConfigs: []turn.PacketConnConfig{{
			PacketConn:            s.listener,
			RelayAddressGenerator: newRelays(c.IP, s.listener, c.Ports, allowed, s.usage),
			PermissionHandler:     allowed.permit,
		}},
		LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard, DefaultLogLevel: logging.LogLevelDisabled},
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("turn: %w", err), socket.Close())
	}
	return s, nil
}

func (c *Config) fill() error {
	c.Listen = cmp.Or(c.Listen, ":3478")
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Ports == (PortRange{}) {
		c.Ports = PortRange{49152, 65535}
	}
	if c.Ports.First == 0 || c.Ports.Last < c.Ports.First {
		return fmt.Errorf("turn: invalid port range %d-%d", c.Ports.First, c.Ports.Last)
	}
	if c.Realm == "" {
		return errors.New("turn: the realm is empty")
	}
	c.IP = c.IP.Unmap().WithZone("") // as in the addresses that clients send to
	if c.IP.IsValid() && (c.IP.IsUnspecified() || c.IP.IsMulticast()) {
		return fmt.Errorf("turn: clients cannot reach the address %s", c.IP)
	}
	c.Limits.Lifetime = cmp.Or(c.Limits.Lifetime, turnrest.DefaultLifetime)
	c.Limits.PerUser = cmp.Or(c.Limits.PerUser, 128)
	c.Limits.PerAddress = cmp.Or(c.Limits.PerAddress, 512)
	if c.Limits.Lifetime < 0 || c.Limits.PerUser < 0 || c.Limits.PerAddress < 0 {
		return errors.New("turn: a limit is negative")
	}
	return nil
}

// Addr is the UDP address that the server listens on. It answers STUN there too.
func (s *Server) Addr() net.Addr { return s.listener.LocalAddr() }

// STUNPort returns the port at which all of this host's addresses answer STUN, or 0 if the server listens on only one
// address.
func (s *Server) STUNPort() int {
	if at := s.Addr().(*net.UDPAddr); at.IP.IsUnspecified() {
		return at.Port
	}
	return 0
}

// Issue implements node.Issuer.
func (s *Server) Issue(user string) (node.ICEServer, time.Duration) {
	name, password := turnrest.Issue(s.secret.key, user, s.limits.Lifetime)
	return node.ICEServer{URLs: s.urls, Username: name, Credential: password}, s.limits.Lifetime
}

// IP returns the address advertised to clients, and whether it is private and so reachable only from its own network.
func (s *Server) IP() (ip netip.Addr, private bool) { return s.ip, s.private }

// URL returns the turn: URL that is advertised to clients.
func (s *Server) URL() string { return s.urls[0] }

// Close ends the server and all its allocations.
func (s *Server) Close() error { return s.server.Close() }
