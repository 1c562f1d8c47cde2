package rooms_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/server"
)

const (
	longGrace = time.Hour // no member is lost, however slow the test runs
	roomName  = "team.red"

	bubbleAddress = "127.0.0.1:8080"
	bubbleTimeout = 10 * time.Minute // of virtual time
	defaultGrace  = 4 * time.Second

	inSessions = "sessions"
	// allowsAll is a policy, and so keeps a client's feeds in its session.
	allowsAll = `{"message": {"rules": [{"decision": true}]}}`
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var eventually = testbed.Eventually

func wantError(t *testing.T, err error, code host.Code, reason string) {
	t.Helper()
	if !errors.Is(err, &host.Error{Code: code, Reason: reason}) {
		t.Errorf("got %v, want %s %s", err, code, reason)
	}
}

// onBothRoutes runs a test with members that send to each other, and with fan-out at the node. The node writes to the
// members' sockets, and in a third run uses their sessions.
func onBothRoutes(t *testing.T, test func(t *testing.T, directLimit int)) {
	t.Parallel()
	for name, directLimit := range map[string]int{"direct": 16, "node": 0, inSessions: 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, directLimit)
		})
	}
}

// inBubble makes a test for onBothRoutes run in virtual time.
func inBubble(test func(t *testing.T, directLimit int)) func(*testing.T, int) {
	return func(t *testing.T, directLimit int) {
		synctest.Test(t, func(t *testing.T) { test(t, directLimit) })
	}
}

// A site is a node that can be replaced. Its clients reach the current one, whatever its port.
type site struct {
	t        *testing.T
	ctx      context.Context
	config   server.Config
	node     atomic.Pointer[server.Server]
	network  *memnet.Network // nil outside a bubble
	crashing atomic.Bool
	conns    sync.Map // of a bubble's clients
}

func newSite(t *testing.T, config server.Config) *site {
	ctx, cancel := context.WithTimeout(t.Context(), timeouts.Long)
	t.Cleanup(cancel)
	config.Listen = "127.0.0.1:0"
	config.OfflineAfter = timeouts.Long
	s := &site{t: t, ctx: ctx, config: config}
	t.Cleanup(s.stop)
	return s
}

func startSite(t *testing.T, grace time.Duration, yaml string) *site {
	s := newSite(t, server.Config{RoomGrace: grace, ConfigFile: filepath.Join(t.TempDir(), "node.yaml")})
	s.configure(yaml)
	s.start()
	return s
}

// newBubbleSite returns a site inside synctest.Test, with the product's default durations and a network of its own.
func newBubbleSite(t *testing.T) *site {
	ctx, cancel := context.WithTimeout(t.Context(), bubbleTimeout)
	t.Cleanup(cancel)
	t.Cleanup(func() { time.Sleep(time.Minute) }) // lets the last timers run, because the clock stops with the test
	return &site{t: t, ctx: ctx, config: server.Config{Listen: bubbleAddress}, network: new(memnet.Network)}
}

func startBubbleSite(t *testing.T, yaml string) *site {
	s := newBubbleSite(t)
	s.config.ConfigFile = filepath.Join(t.TempDir(), "node.yaml")
	s.configure(yaml)
	s.start()
	return s
}

func (s *site) configure(yaml string) {
	check(s.t, os.WriteFile(s.config.ConfigFile, []byte(yaml), 0o600))
}

func (s *site) start() {
	if s.network != nil {
		s.node.Store(bubble.StartOn(s.t, s.network, s.config).Server)
	} else {
		config := s.config
		config.InMemory = config.DataDir == "" && config.NATS == nil
		s.node.Store(must(server.Start(config)))
	}
}

func (s *site) url() string {
	if s.network != nil {
		return "ws://" + bubbleAddress + "/ws"
	}
	return s.node.Load().URL()
}

func (s *site) dial(ctx context.Context) (net.Conn, error) {
	if s.crashing.Load() {
		return nil, net.ErrClosed
	}
	if s.network != nil {
		conn, err := s.network.Dial(ctx, "tcp", bubbleAddress)
		if err == nil {
			s.conns.Store(conn, nil)
		}
		return conn, err
	}
	node := s.node.Load()
	if node == nil {
		return nil, net.ErrClosed
	}
	return new(net.Dialer).DialContext(ctx, "tcp", node.Addr(server.HTTP).String())
}

func (s *site) stop() {
	if node := s.node.Swap(nil); node != nil {
		node.Close()
	}
}

// crash stops a bubble's node so that its clients hear no more of it.
func (s *site) crash() {
	s.crashing.Store(true)
	defer s.crashing.Store(false)
	for conn := range s.conns.Range {
		conn.(net.Conn).Close()
	}
	s.stop()
}

// A client is a runtime whose connection can be cut or frozen.
type client struct {
	*host.Runtime
	site    atomic.Pointer[site] // nil: offline
	conn    atomic.Pointer[gatedConn]
	thawed  atomic.Pointer[chan struct{}]  // closed when the last freeze ends
	latency atomic.Int64                   // a time.Duration, by which each read is delayed
	wire    atomic.Pointer[testbed.Buffer] // if set, records what the client reads
}

type gatedConn struct {
	net.Conn
	client *client
}

func (c *gatedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if wire := c.client.wire.Load(); wire != nil {
		wire.Write(p[:n])
	}
	time.Sleep(time.Duration(c.client.latency.Load()))
	if thawed := c.client.thawed.Load(); thawed != nil {
		<-*thawed
	}
	return n, err
}

func (s *site) connect(o host.Options) *client {
	c := &client{}
	c.site.Store(s)
	o.NoDirect, o.Dial = !o.Loopback, c.dial
	if path.Base(s.t.Name()) == inSessions && o.Policy == "" {
		o.Policy = allowsAll
	}
	c.Runtime = must(host.Connect(s.ctx, s.url(), o))
	s.t.Cleanup(func() { c.Close() })
	return c
}

func (c *client) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	s := c.site.Load()
	if s == nil {
		return nil, net.ErrClosed
	}
	conn, err := s.dial(ctx)
	if err != nil {
		return nil, err
	}
	gated := &gatedConn{conn, c}
	c.conn.Store(gated)
	return gated, nil
}

// moveTo drops the connection. The client reconnects to that site, or with nil stays offline.
func (c *client) moveTo(s *site) {
	c.site.Store(s)
	c.conn.Load().Close()
}

func (c *client) freeze() (thaw func()) {
	thawed := make(chan struct{})
	c.thawed.Store(&thawed)
	return sync.OnceFunc(func() { close(thawed) })
}

// A member is a client in the test's room. Its state is its name.
type member struct {
	*host.Room
	client *client
	t      *testing.T
	ctx    context.Context
	name   string
}

func (s *site) join(name string, directLimit int, o host.Options) *member {
	s.t.Helper()
	c := s.connect(o)
	room, err := c.Join(s.ctx, roomName, host.JoinOptions{State: name, DirectLimit: &directLimit})
	check(s.t, err)
	return &member{room, c, s.t, s.ctx, name}
}

// trio returns three members that have read each other's join events.
func (s *site) trio(directLimit int) (a, b, c *member) {
	s.t.Helper()
	join := func(name string) *member { return s.join(name, directLimit, host.Options{Name: name}) }
	a, b, c = join("a"), join("b"), join("c")
	a.expect("join b", "join c")
	b.expect("join c")
	return a, b, c
}

func (m *member) say(values ...any) {
	m.t.Helper()
	for _, value := range values {
		check(m.t, m.Broadcast(m.ctx, value))
	}
}

func (m *member) event() host.RoomEvent {
	m.t.Helper()
	for e := range m.Events(m.ctx) {
		return e
	}
	m.t.Fatalf("%s got no event: %v", m.name, errors.Join(m.Err(), m.ctx.Err()))
	return nil
}

func nameOf(m host.Member) string {
	name, _ := strconv.Unquote(string(m.State))
	return name
}

func describe(event host.RoomEvent) string {
	switch e := event.(type) {
	case *host.RoomMessage:
		return fmt.Sprintf("%s: %.8s", nameOf(e.Member), e.Bytes())
	case *host.MemberJoined:
		return "join " + nameOf(e.Member)
	case *host.MemberLeft:
		return e.Reason + " " + nameOf(e.Member)
	case *host.MemberChanged:
		return "state " + nameOf(e.Member)
	}
	return "gap"
}

func (m *member) expect(events ...string) {
	m.t.Helper()
	for _, want := range events {
		if got := describe(m.event()); got != want {
			m.t.Fatalf("%s got %q, want %q", m.name, got, want)
		}
	}
}

// until returns the events before this one.
func (m *member) until(last string) (events []string) {
	m.t.Helper()
	for e := describe(m.event()); e != last; e = describe(m.event()) {
		events = append(events, e)
	}
	return events
}

func (m *member) awaitMembers(names ...string) {
	m.t.Helper()
	eventually(m.t, fmt.Sprint(m.name, " lists ", names), func() bool {
		return slices.EqualFunc(m.Members(), names, func(m host.Member, name string) bool { return nameOf(m) == name })
	})
}

// underTraffic has the members count aloud while disturb runs. Each must get all the others' numbers once and in
// order, and no other event about them.
func underTraffic(members []*member, disturb func()) {
	var senders sync.WaitGroup
	var stop atomic.Bool
	for _, m := range members {
		senders.Go(func() {
			n, err := 0, error(nil)
			for ; err == nil && !stop.Load(); n++ {
				if err = m.Broadcast(m.ctx, n); n%4 == 0 {
					time.Sleep(5 * time.Millisecond) // bounds the load
				}
			}
			if err = errors.Join(err, m.Broadcast(m.ctx, fmt.Sprint("=", n))); err != nil {
				m.t.Error(err)
			}
		})
	}
	func() {
		defer senders.Wait()
		defer stop.Store(true)
		disturb()
	}()
	for _, m := range members {
		m.expectCounting(len(members) - 1)
	}
}

func (m *member) expectCounting(senders int) {
	for next := map[string]int{}; senders > 0; {
		e := m.event()
		message, ok := e.(*host.RoomMessage)
		if !ok {
			if text := describe(e); text != "join guest" && text != "left guest" {
				m.t.Fatalf("%s got %q", m.name, text)
			}
			continue
		}
		switch want := strconv.Itoa(next[message.Member.ID]); message.Text() {
		case want:
			next[message.Member.ID]++
		case "=" + want:
			senders--
		default:
			m.t.Fatalf("%s got %q, want %s", m.name, describe(e), want)
		}
	}
}
