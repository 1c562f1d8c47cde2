package overloadtest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/memnet"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
	"github.com/hyroute/hyroute/stubs"
)

const (
	nodeAddress = "127.0.0.1:8080" // on the in-memory network
	nodeURL     = "ws://" + nodeAddress + "/ws"
	secret      = "a-secret-that-only-these-tests-use"
	visitors    = 600
)

// A site is a node of limited speed in virtual time, and the lines of its clients.
type site struct {
	t         *testing.T
	tokens    bool
	config    server.Config
	node      *bubble.Node
	neighbour *host.Runtime // has no line, so that no fault holds up its socket
	network   *memnet.Network
	processor *processor
	traffic   traffic
	lines     []*line
}

func startSite(t *testing.T, story story) *site {
	t.Cleanup(func() { time.Sleep(2 * time.Minute) }) // lets the last timers run, because the clock stops with the test
	s := &site{t: t, tokens: story.tokens, processor: &processor{speed: story.speed}}
	s.network = &memnet.Network{WrapPipe: s.processor.wrapPipe}
	s.config.Listen = nodeAddress
	if story.tokens {
		s.config.Settings = &destinations.Config{
			Auth:   destinations.Auth{JWT: &destinations.JWT{Secret: secret}},
			Events: destinations.Events{Publish: []string{"users", "members"}},
		}
	}
	s.node = bubble.StartOn(t, s.network, s.config)
	s.neighbour = s.node.Connect(host.Options{TokenFunc: s.tokenFunc("neighbour", func() {})})
	for _, login := range story.firstLogins {
		l := s.newLine()
		l.nextLogin = login
		s.lines = append(s.lines, l)
	}
	return s
}

func (s *site) newLine() *line {
	return &line{network: s.network, processor: s.processor, traffic: &s.traffic}
}

func (s *site) connectClient(index int) (*host.Runtime, error) {
	return s.connect(fmt.Sprint("user", index), s.lines[index])
}

func (s *site) connect(user string, l *line) (*host.Runtime, error) {
	options := host.Options{Domain: "localhost", NoDirect: true, Dial: l.dial, TokenFunc: s.tokenFunc(user, l.delayToken)}
	return host.Connect(s.t.Context(), nodeURL, options)
}

// tokenFunc returns nil if the node takes no tokens.
func (s *site) tokenFunc(user string, delay func()) func(context.Context) (string, error) {
	if !s.tokens {
		return nil
	}
	rights := []destinations.Right{
		{Pattern: "#", Send: true, Consume: true, CreateAddress: true}, {Pattern: "$SYS.events.#", Consume: true},
	}
	return func(context.Context) (string, error) {
		delay()
		return auth.Token{User: user, Expires: time.Now().Add(24 * time.Hour), Rights: rights}.Sign([]byte(secret))
	}
}

// strike begins a fault. It waits only for a restart.
func (s *site) strike(f fault) {
	switch f.kind {
	case pause:
		s.pause(f.length)
	case restart:
		s.restart(f.length)
	case slowVisitors:
		for range visitors {
			go s.visit(f.length)
		}
		fallthrough
	default:
		for _, index := range f.victims {
			strikeLine(s.lines[index], f)
		}
	}
}

// pause stops the node. A stopped process learns of that from its late timers. Here they are on time, so a request that
// waits for the node's own runtime takes their place.
func (s *site) pause(length time.Duration) {
	s.processor.pause(length)
	go func() { _ = s.neighbour.Topic("unread").Publish(s.t.Context(), "") }() // it may expire
}

func (s *site) restart(downtime time.Duration) {
	s.processor.awaitRunning()
	s.node.Close()
	time.Sleep(downtime)
	s.node = bubble.StartOn(s.t, s.network, s.config)
}

// visit holds a socket without a login, like a page that waits for its token.
func (s *site) visit(length time.Duration) {
	socket, err := stubs.Dial(s.t.Context(), nodeURL, s.network.Dial)
	if err != nil {
		s.t.Error("a visitor was kept out: ", err)
		return
	}
	time.Sleep(length)
	socket.Close()
}

func strikeLine(l *line, f fault) {
	if f.kind == silentSockets {
		l.silence()
		return
	}
	l.locked(func() {
		switch f.kind {
		case slowTokens:
			l.tokenDelay = f.length
		case delayedLogins, overtakenLogin:
			l.nextLogin = loginFault{delay: f.length, reset: f.kind == overtakenLogin}
		case offline:
			l.offlineUntil = time.Now().Add(f.length)
		}
	})
	l.drop()
}

// measure returns the traffic of the next minute.
func (s *site) measure() (packets, dials int64) {
	s.traffic.packets.Store(0)
	s.traffic.dials.Store(0)
	time.Sleep(time.Minute)
	return s.traffic.packets.Load(), s.traffic.dials.Load()
}
