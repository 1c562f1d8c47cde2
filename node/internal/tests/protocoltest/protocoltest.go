// Package protocoltest assembles what a protocol server needs in tests of logins, limits and the memory budget.
package protocoltest

import (
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/node/internal/wallclock"
)

const (
	domain = "a.example"
	secret = "a-secret-that-only-these-tests-use"
)

// Node is a node without listeners that accepts tokens.
type Node struct {
	Broker   *broker.Memory
	Resolver *destinations.Resolver
	Auth     *auth.Authenticator
	Budget   *budget.Budget
	Drops    *drops.Counter

	t       *testing.T
	serving sync.WaitGroup
}

// New returns a Node with a configuration that has no auth section of its own. When the test ends, it checks that the
// connections gave their buffers back.
func New(t *testing.T, config string) *Node { return NewWithClock(t, config, nil) }

// NewWithClock is New for a node that notices steps of the system clock.
func NewWithClock(t *testing.T, config string, clock *wallclock.Clock) *Node {
	n := &Node{t: t, Auth: auth.New(nil, auth.Options{}), Budget: budget.New(1)}
	n.Drops = drops.New(slog.New(slog.DiscardHandler))
	n.Broker = &broker.Memory{Budget: n.Budget, Drops: n.Drops}
	n.Broker.Admission().Clock = clock
	var err error
	n.Resolver, err = destinations.New(domain, destinations.Config{}, n.Broker)
	testbed.Check(n.t, err)
	n.Configure(config)
	t.Cleanup(func() {
		n.serving.Wait()
		if held := n.Budget.UsedBy(budget.Buffers); held != 0 {
			t.Errorf("%d bytes of buffers were not released", held)
		}
	})
	return n
}

// Configure reloads the configuration.
func (n *Node) Configure(config string, revokedUsers ...string) {
	c, err := destinations.ReadConfig(strings.NewReader(config))
	testbed.Check(n.t, err)
	c.Auth = destinations.Auth{JWT: &destinations.JWT{Secret: secret}, RevokedUsers: revokedUsers}
	rules, err := auth.NewRules(domain, c)
	testbed.Check(n.t, err)
	n.Budget.SetLimit(int64(c.Limits.Memory))
	testbed.Check(n.t, n.Resolver.Configure(domain, c))
	n.Auth.Apply(rules)
}

// Restore makes the node durable, with the contents of a log.
func (n *Node) Restore(log *journaltest.Log) { testbed.Check(n.t, n.Broker.Restore(log.Open(n.t))) }

// Dial returns the client's end of an in-memory connection, which works with testing/synctest.
func (n *Node) Dial(serve func(net.Conn)) net.Conn {
	near, far := net.Pipe()
	n.serving.Go(func() { serve(far) })
	n.t.Cleanup(func() { near.Close() })
	return near
}

// Listen serves connections on loopback until the test ends, and returns the address.
func Listen(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testbed.Check(t, err)
	var group sync.WaitGroup
	group.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			group.Go(func() { serve(conn) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		group.Wait()
	})
	return listener.Addr().String()
}

// Token returns a token that permits everything on a pattern. Without a pattern, the configured permissions apply.
func (n *Node) Token(user, pattern string, ttl time.Duration) string {
	claims := jwt.MapClaims{"sub": user, "exp": time.Now().Add(ttl).Unix()}
	if pattern != "" {
		claims["rights"] = []any{map[string]any{"pattern": pattern, "send": true, "consume": true, "createAddress": true}}
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	testbed.Check(n.t, err)
	return token
}

// Authenticator returns one that admits the users of a configuration.
func Authenticator(t *testing.T, c destinations.Config) *auth.Authenticator {
	rules, err := auth.NewRules(domain, c)
	testbed.Check(t, err)
	return auth.New(rules, auth.Options{})
}
