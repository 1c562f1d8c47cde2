package stomp

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/stompheader"

	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
)

// secured is a server with tokens and a budget.
type secured struct {
	*protocoltest.Node
	t      *testing.T
	server *Server
}

// withLogins runs a test on a simulated clock.
func withLogins(t *testing.T, config string, test func(*testing.T, *secured)) {
	synctest.Test(t, func(t *testing.T) {
		n := protocoltest.New(t, config)
		s := &Server{Broker: n.Broker, Resolver: n.Resolver, Auth: n.Auth, Budget: n.Budget, Drops: n.Drops}
		test(t, &secured{n, t, s})
	})
}

func (s *secured) connect(token string, headers ...string) *client {
	conn := s.Dial(s.server.Serve)
	c := &client{t: s.t, Conn: conn, in: NewReader(conn, s.server.limits())}
	c.in.Version = stompheader.V12
	c.write("CONNECT\naccept-version:1.2\npasscode:" + token + "\n" + strings.Join(append(headers, ""), "\n") + "\n\x00")
	return c
}

func (s *secured) user(name, pattern string) *client {
	c := s.connect(s.Token(name, pattern, time.Hour))
	c.next("CONNECTED")
	return c
}

func (c *client) wantError(message, text string) {
	c.t.Helper()
	if f := c.next("ERROR"); f.Value("message") != message || !strings.Contains(string(f.Body), text) {
		c.t.Errorf("got %v %q, want %s %q", f.Headers, f.Body, message, text)
	}
}

func TestVerifiedUserCannotBeForged(t *testing.T) {
	withLogins(t, "", func(t *testing.T, s *secured) {
		ann := s.user("ann", "#")
		ann.do("SEND", "x", "destination:q", "hyroute-user:root", "HYROUTE-USER :root", `hyroute-user\croot:`)
		ann.do("SUBSCRIBE", "", "destination:q", "id:1")
		if f := ann.next("MESSAGE"); f.Value("hyroute-user") != "ann" || strings.Contains(fmt.Sprint(f.Headers), "root") {
			t.Errorf("got %v", f.Headers)
		}
	})
}

func TestLoginEnds(t *testing.T) {
	withLogins(t, "addressSettings: [{match: q, maxMessages: 1}]", func(t *testing.T, s *secured) {
		s.connect(s.Token("ann", "#", -time.Hour)).wantError("NOT_AUTHORIZED(login)", "expired")
		s.user("ann", "#").wantError("NOT_AUTHORIZED(login)", "expired")
		bob, idle, blocked := s.user("bob", "#"), s.user("idle", "#"), s.user("blocked", "#")
		blocked.write(strings.Repeat("SEND\ndestination:q\n\n\x00", 2))
		s.Configure("addressSettings: [{match: q, maxMessages: 1}]", "bob")
		bob.wantError("NOT_AUTHORIZED(login)", "revoked")
		s.Auth.Drain()
		idle.wantError("UNAVAILABLE", "shutting down")
		blocked.wantError("UNAVAILABLE", "shutting down")
	})
}

func TestWithdrawnPermission(t *testing.T) {
	const config = "users: [{name: ann, rights: [{pattern: %q, send: true, consume: true, createAddress: true}]}]"
	withLogins(t, fmt.Sprintf(config, "#"), func(t *testing.T, s *secured) {
		consumer, sender, unaffected := s.user("ann", ""), s.user("ann", ""), s.user("ann", "")
		consumer.do("SUBSCRIBE", "", "destination:private", "id:1")
		unaffected.do("SUBSCRIBE", "", "destination:public", "id:1")
		sender.do("BEGIN", "", "transaction:t")
		sender.do("SEND", "x", "destination:private", "transaction:t")
		s.Configure(fmt.Sprintf(config, "public"))
		consumer.refused("NOT_AUTHORIZED(consume)")
		sender.write("COMMIT\ntransaction:t\n\n\x00")
		sender.refused("NOT_AUTHORIZED(send)")
		unaffected.do("SEND", "x", "destination:public")
	})
}

func TestRefusalsNameTheLimit(t *testing.T) {
	const begin, subscribe = "BEGIN\ntransaction:t\n\n\x00", "SUBSCRIBE\ndestination:q\nid:%d\n\n\x00"
	send := "SEND\ndestination:q\ntransaction:t\n\n" + strings.Repeat("x", 10_000) + "\x00"
	flood := begin + strings.Repeat(send, 2000)
	for _, row := range []struct{ limits, frames, message, text string }{
		{"perUser: {subscriptions: 1}", fmt.Sprintf(subscribe+subscribe, 1, 2), "RESOURCE", "perUser.subscriptions"},
		{"memory: 16MiB", flood, "RESOURCE", "memory"},
		{"transactionSize: 1MiB", flood, "TRANSACTION", "transactionSize"},
		{"messageSize: 4KiB", flood, "MALFORMED", "messageSize"},
	} {
		withLogins(t, "limits: {"+row.limits+"}", func(t *testing.T, s *secured) {
			c := s.user("ann", "#")
			go io.WriteString(c.Conn, row.frames) // fails when the node closes the connection
			c.wantError(row.message, "limits."+row.text)
		})
	}
}

func TestTransactionAcknowledgesOnAFullNode(t *testing.T) {
	withLogins(t, "limits: {memory: 16MiB}", func(t *testing.T, s *secured) {
		ann := s.user("ann", "#")
		ann.do("SEND", "x", "destination:q")
		ann.do("SUBSCRIBE", "", "destination:q", "id:1", "ack:client")
		id := ann.next("MESSAGE").Value("ack")
		s.Budget.Charge(budget.Messages, 16<<20)
		defer s.Budget.Release(budget.Messages, 16<<20)
		ann.do("BEGIN", "", "transaction:t")
		ann.do("ACK", "", "id:"+id, "transaction:t")
		ann.do("COMMIT", "", "transaction:t")
		if n := s.Broker.Stats().Acknowledged; n != 1 {
			t.Errorf("%d messages are acknowledged", n)
		}
	})
}

func TestHeadersBeyondTheBudgetHoldUpNothing(t *testing.T) {
	withLogins(t, "limits: {memory: 16MiB}", func(t *testing.T, s *secured) {
		ann := s.user("ann", "#")
		ann.do("SEND", "x", append(slices.Repeat([]string{"k:" + strings.Repeat("v", 100_000)}, 40), "destination:q")...)
		ann.do("SEND", "y", "destination:q")
		ann.do("SUBSCRIBE", "", "destination:q", "id:1", "ack:client", "prefetch-count:1")
		ann.receives("y")
		s.Configure("limits: {memory: 64MiB}")
		ann = s.user("ann", "#")
		ann.do("SUBSCRIBE", "", "destination:dead-letters", "id:1")
		ann.receives("x")
	})
}
