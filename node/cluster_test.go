package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/cluster"
	"github.com/hyroute/hyroute/node/internal/cluster/natsconn/natstest"
	"github.com/hyroute/hyroute/node/internal/engine"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
)

// newCluster starts three nodes on one NATS server, and makes the test parallel.
func newCluster(t *testing.T, change func(*Config)) (a, b, c *world) {
	t.Helper()
	t.Parallel()
	server := natstest.Single(t)
	var nodes [3]*world
	for i := range nodes {
		member, err := cluster.Join(t.Context(), cluster.Config{Conn: server.Connect(domain), Timeout: time.Hour})
		check(t, err)
		nodes[i] = newWorld(t, func(c *Config) {
			c.Cluster, c.Clock, c.Limits.PingEvery, c.Limits.AbsentAfter = member, nil, time.Hour, time.Hour
			if change != nil {
				change(c)
			}
		})
	}
	for _, w := range nodes {
		w.until("three nodes", func() bool { return w.node.mesh.Stats().Nodes == 3 })
	}
	return nodes[0], nodes[1], nodes[2]
}

// announced waits until all nodes know what the user has done.
func (u *user) announced() *user {
	u.t.Helper()
	if u.quiet(); u.world.node.clustered() {
		u.world.node.mesh.Sync()
	}
	return u
}

func (u *user) jsonTo(to, kind, body string) string {
	return fmt.Sprintf(`{"id":7,"type":%q,"from":%q,"to":%q,"body":%s}`, kind, u.url, to, body)
}

func (u *user) watch(url string) {
	u.t.Helper()
	u.expect(200, u.jsonTo("domain://msg-node.a.example/sm", "subscribe", `{"subscribe":["`+url+`"]}`))
}

func (u *user) expectBody(member string, want any) {
	u.t.Helper()
	if got := u.next(); got["body"].(fields)[member] != want {
		u.t.Fatalf("got %.200v, want %s to be %.200v", got, member, want)
	}
}

func (u *user) expectFirstFrame(from *user, want string) {
	u.t.Helper()
	if name, got := u.nextEnvelope(), u.nextEnvelope(); name.Runtime != from.url || string(got.Frame) != want {
		u.t.Fatalf("got %+v and %+v", name, got)
	}
}

func (u *user) expectReason(reason byte) {
	u.t.Helper()
	if got := u.nextEnvelope(); got.Kind != frame.KindNotice || got.Reason != reason {
		u.t.Fatalf("got %+v, want NOTICE %d", got, reason)
	}
}

const published = "comm://a.example/x/changes"

func TestClusterRoutesJSON(t *testing.T) {
	a, b, c := newCluster(t, nil)
	from, to, third := a.enter(), b.enter(), c.enter()
	to.expect(200, create(to, x, ""))
	third.expect(403, create(third, x, ""))
	answer := to.expect(200, to.jsonTo("domain://msg-node.a.example/address-allocation", "create", `{}`))
	allocated := answer["value"].(fields)["allocated"].([]any)[0].(string)
	third.expect(403, create(third, allocated, ""))
	third.watch(x)
	third.watch(published)
	to.watch(published)
	large := strings.Repeat("v", 1<<20-1024)
	for _, url := range []string{to.url, to.url + "/p2p", x, allocated, published} {
		from.send(from.jsonTo(url, "update", `{"value":"`+url+large+`"}`))
		to.expectBody("value", url+large)
	}
	third.expectBody("value", published+large) // and nothing that has an owner
	to.drop()
	b.node.mesh.Sync()
	from.expect(404, from.jsonTo(x, "update", `{}`))
}

func TestClusterRelayFollowsARuntime(t *testing.T) {
	a, b, c := newCluster(t, nil)
	from, to := a.enter(), b.enter().announced()
	from.name(1, to.url)
	from.forward(1, "first")
	to.expectFirstFrame(from, "first")
	for _, w := range []*world{c, a, b} {
		moved := w.dial(true)
		moved.key = to.key
		moved.expect(500, moved.openMessage("re-open", to.token))
		moved.open(to.key)
		if code := to.closed(); code != closeReplaced {
			t.Fatalf("the old socket closed with %d", code)
		}
		to = moved.announced()
		from.expectReason(frame.NoticeNoRuntime)
		from.expectReason(frame.NoticeFull)
		from.forward(1, "again")
		to.expectFirstFrame(from, "again")
	}
	restarted := c.dial(true)
	restarted.open(to.key)
	restarted.announced()
	from.expectReason(frame.NoticeNoRuntime)
	from.quiet() // a new run is not reported as the old one returning
}

func TestClusterReportsAFullReceiver(t *testing.T) {
	a, b, _ := newCluster(t, nil)
	from, to := a.enter(), b.enter().announced()
	_, s, _ := b.node.routes.locate(address.MustParse(to.url))
	s.route.client.Load().out.size.Add(1 << 30)
	from.name(1, to.url)
	from.forward(1, "refused")
	from.expectReason(frame.NoticeFull)
}

func TestClusterDisconnectsNamesOfALostNode(t *testing.T) {
	a, b, _ := newCluster(t, func(c *Config) { c.Limits.AbsentAfter = time.Millisecond })
	watcher, owner := a.enter(), b.enter().announced()
	watcher.watch(x + "/registration")
	owner.expect(200, create(owner, x, ""))
	watcher.expectBody("value", "live")
	b.node.Close()
	watcher.expectBody("value", "disconnected")
	next := a.enter().announced()
	next.expect(200, create(next, x, ""))
	watcher.expectBody("value", "live")
	next.expect(200, update(next, x, `,"value":{"expires":1}`))
	watcher.expectBody("value", "disconnected")
}

// electing is a Cluster whose writes wait.
type electing struct {
	Cluster
	elected chan struct{}
}

func (e electing) Change(url address.Address, change func(*engine.Entry) (*engine.Entry, error)) error {
	<-e.elected
	return e.Cluster.Change(url, change)
}

func TestClusterRelaysWhileTheRegistryWaits(t *testing.T) {
	elected := make(chan struct{})
	elect := sync.OnceFunc(func() { close(elected) })
	defer elect()
	a, b, _ := newCluster(t, func(c *Config) { c.Cluster = electing{c.Cluster, elected} })
	from, to := a.enter(), b.enter().announced()
	from.send(create(from, x, ""))
	from.name(1, to.url)
	from.forward(1, "passes")
	to.expectFirstFrame(from, "passes")
	from.expect(404, read(from, x))
	from.send(strings.Replace(from.jsonTo(to.url, "update", `{"value":"waits"}`), from.url, x, 1))
	elect()
	from.expectCode(from.next(), 200)
	to.expectBody("value", "waits")
}

func TestClusterSharesLogins(t *testing.T) {
	key, err := identity.New()
	check(t, err)
	rules := func(queue string, revoked ...string) *auth.Rules {
		r, err := auth.NewRules(domain, destinations.Config{
			Auth: destinations.Auth{Anonymous: new(true), RevokedUsers: revoked},
			Users: []destinations.User{
				{Name: "alice", Keys: []string{key.ID()}, Rights: []destinations.Right{{Pattern: queue, Send: true}}},
			},
		})
		check(t, err)
		return r
	}
	a, b, _ := newCluster(t, func(c *Config) { c.Auth = auth.New(rules("first"), auth.Options{}) })
	alice, bob := a.dial(true), b.enter().announced()
	alice.open(key)
	bob.name(1, alice.url)
	bob.quiet()
	alice.name(1, bob.url)
	alice.forward(1, "hello")
	bob.nextEnvelope()
	bob.expectBody("user", "alice")
	bob.nextEnvelope()

	runtime := address.MustParse(alice.url)
	a.node.config.Auth.Apply(rules("second"))
	b.until("the new rights", func() bool {
		login, err := b.node.config.Auth.Runtime(runtime)
		return err == nil && login.User().Rights[0].Pattern == "second"
	})
	a.node.config.Auth.Apply(rules("second", "alice"))
	bob.expectBody("revoked", true)
	bob.expectReason(frame.NoticeNoRuntime)
	if _, err := b.node.config.Auth.Runtime(runtime); !errors.Is(err, auth.ErrRevoked) {
		t.Errorf("the other node's services get %v", err)
	}
}

func TestClusterHasOneServiceRuntime(t *testing.T) {
	key, err := identity.New()
	check(t, err)
	own := address.MustParse("runtime://" + domain + "/" + key.ID())
	a, b, _ := newCluster(t, func(c *Config) { c.Auth = auth.New(nil, auth.Options{Internal: own}) })
	owner, next := a.dial(true), b.dial(true)
	owner.open(key)
	owner.expect(200, create(owner, x, ""))
	next.key = key
	next.expect(503, next.openMessage("open", ""))
	owner.send(owner.jsonTo(sessionURL, "close", `{}`))
	owner.closed()
	a.node.mesh.Sync()
	next.open(key)
	next.expect(200, read(next, x))
}

// reportingWaker sends itself to a channel for each call of Wake.
type reportingWaker struct{ woken chan *reportingWaker }

func (w *reportingWaker) Serves(string) bool { return true }
func (w *reportingWaker) Wake(string)        { w.woken <- w }

func TestClusterWakesANameFromOneNode(t *testing.T) {
	woken := make(chan *reportingWaker, 3)
	a, b, c := newCluster(t, func(c *Config) { c.Waker = &reportingWaker{woken} })
	for _, w := range []*world{a, b, c} {
		w.node.Wake("room-1")
	}
	if first, second, third := <-woken, <-woken, <-woken; second != first || third != first {
		t.Error("more than one node dials")
	}
}
