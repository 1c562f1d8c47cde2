// Package openingtest counts the round trips that a new connection needs until its first use.
package openingtest

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

const (
	roundTrip  = 300 * time.Millisecond
	signingKey = "a key that only these tests use to sign tokens"
	// recovery is how long a new node waits for the members of its previous run.
	recovery = 5 * time.Second
)

// A site is a node with one client beside it, and a long link for another.
type site struct {
	t      *testing.T
	node   *bubble.Node // nil in a cluster
	near   *host.Runtime
	router *testbed.Router
}

// newSite starts a site. With login, its node admits only clients that have a token.
func newSite(t *testing.T, login bool) *site {
	var config server.Config
	var near host.Options
	if login {
		config.ConfigFile = filepath.Join(t.TempDir(), "node.yaml")
		yaml := "auth: {jwt: {secret: " + signingKey + "}}"
		testbed.Check(t, os.WriteFile(config.ConfigFile, []byte(yaml), 0o600))
		near.Token = tokenOf(t, "near")
	}
	s := &site{t: t, node: bubble.Start(t, config)}
	s.near = s.node.Connect(near)
	s.router = s.node.StartRouter()
	s.setRoundTrip(roundTrip)
	time.Sleep(recovery)
	return s
}

func (s *site) setRoundTrip(delay time.Duration) {
	link := testbed.Shape{Rate: 125_000_000, Delay: delay / 2, Buffer: 16_000_000}
	s.router.Up.SetShape(link)
	s.router.Down.SetShape(link)
}

func tokenOf(t *testing.T, user string) string {
	rights := map[string]any{"pattern": "#", "send": true, "consume": true, "browse": true, "createAddress": true}
	claims := jwt.MapClaims{"sub": user, "exp": time.Now().Add(time.Hour).Unix(), "rights": []any{rights}}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(signingKey))
	testbed.Check(t, err)
	return token
}

// connectFar starts a runtime behind the long link, and does not wait for its login.
func (s *site) connectFar(o host.Options) *host.Runtime {
	o.NoDirect = true
	if s.node != nil {
		o.Dial = s.node.Network.Dial
	}
	far, err := host.Connect(s.t.Context(), s.router.URL, o)
	testbed.Check(s.t, err)
	s.t.Cleanup(func() { far.Close() })
	return far
}

func (s *site) join(r *host.Runtime, name, secret string) *host.Room {
	room, err := r.Join(s.t.Context(), name, host.JoinOptions{Secret: secret})
	testbed.Check(s.t, err)
	return room
}

func (s *site) openLog(room *host.Room) *host.RoomLog {
	log, err := room.OpenLog(s.t.Context(), host.RoomLogOptions{Live: true})
	testbed.Check(s.t, err)
	return log
}

// readLog returns the types of a log's items, and the position after them.
func (s *site) readLog(log *host.RoomLog) (types []string, position string) {
	for item, err := range log.Read(s.t.Context(), host.RoomLogReadOptions{NoFollow: true}) {
		testbed.Check(s.t, err)
		types = append(types, string(item.Type))
		position = item.Position
	}
	return types, position
}
