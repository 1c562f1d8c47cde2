package mqtt

import (
	"bufio"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/drops"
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
		t.Cleanup(func() { time.Sleep(8 * 24 * time.Hour) }) // sessions expire
		s := &Server{Broker: n.Broker, Resolver: n.Resolver, Auth: n.Auth, Budget: n.Budget, Drops: n.Drops}
		test(t, &secured{n, t, s})
	})
}

func (s *secured) connect(version byte, token string, changes ...func(*packets.Packet)) (*client, *packets.Packet) {
	conn := s.Dial(s.server.Serve)
	c := &client{t: s.t, conn: conn, in: bufio.NewReader(conn), version: version}
	return c, c.login("c", func(p *packets.Packet) {
		p.Connect.UsernameFlag, p.Connect.Username = true, []byte("anyone")
		p.Connect.PasswordFlag, p.Connect.Password = true, []byte(token)
		for _, change := range changes {
			change(p)
		}
	})
}

func (s *secured) user(name string, changes ...func(*packets.Packet)) *client {
	c, _ := s.connect(5, s.Token(name, "#", time.Hour), changes...)
	return c
}

func wantReason(t *testing.T, p *packets.Packet, code packets.Code, text string) {
	t.Helper()
	if p.ReasonCode != code.Code || !strings.Contains(p.Properties.ReasonString, text) {
		t.Errorf("got %#x %q, want %#x %q", p.ReasonCode, p.Properties.ReasonString, code.Code, text)
	}
}

func TestVerifiedUserCannotBeForged(t *testing.T) {
	withLogins(t, "", func(t *testing.T, s *secured) {
		bob, ann := s.user("bob"), s.user("ann", willing("t", "gone", func(*packets.Packet) {}))
		bob.subscribe("t", 0)
		p := &packets.Packet{FixedHeader: header(packets.Publish, 0), TopicName: "t"}
		p.Properties.User = []packets.UserProperty{{Key: "hyroute-user", Val: "root"}, {Key: " Hyroute-User", Val: "root"}}
		ann.send(p)
		ann.conn.Close()
		for range 2 { // the message and the will
			got := bob.next(packets.Publish).Properties.User
			if !slices.Equal(got, []packets.UserProperty{{Key: "hyroute-user", Val: "ann"}}) {
				t.Errorf("got %v", got)
			}
		}
	})
}

func TestLoginEnds(t *testing.T) {
	withLogins(t, "", func(t *testing.T, s *secured) {
		watcher, will := s.user("watcher"), willing("t", "gone", func(*packets.Packet) {})
		watcher.subscribe("t", 0)
		token := s.Token("ann", "#", time.Minute)
		ann, _ := s.connect(5, token, will)
		ann.closed(packets.ErrMaxConnectTime)
		_, ack := s.connect(5, token)
		wantReason(t, ack, packets.ErrBadUsernameOrPassword, "expired")

		bob := s.user("bob", will)
		s.user("eve", will, kept, func(p *packets.Packet) { p.Connect.WillProperties.WillDelayInterval = 5 }).conn.Close()
		synctest.Wait()
		s.Configure("", "bob", "eve")
		bob.closed(packets.ErrNotAuthorized)
		time.Sleep(time.Minute)
		if n := s.Drops.Counts()[drops.Refused]; n != 3 {
			t.Errorf("%d wills were dropped, want 3", n)
		}

		s.Auth.Drain()
		watcher.closed(packets.ErrServerShuttingDown)
		_, ack = s.connect(4, s.Token("ann", "#", time.Hour))
		wantReason(t, ack, packets.Err3ServerUnavailable, "")
	})
}

func TestWithdrawnPermission(t *testing.T) {
	const config = "users: [{name: ann, rights: [{pattern: %q, consume: true, createAddress: true}]}]"
	withLogins(t, fmt.Sprintf(config, "#"), func(t *testing.T, s *secured) {
		token, sender := s.Token("ann", "", time.Hour), s.user("sender")
		ann, _ := s.connect(5, token, kept)
		ann.subscribe("private", 1)
		ann.subscribe("public", 1)
		s.Configure(fmt.Sprintf(config, "public"))
		ann.closed(packets.ErrNotAuthorized)
		for _, topic := range []string{"private", "public"} {
			sender.publish(topic, topic, 1)
			sender.next(packets.Puback)
		}
		ann, _ = s.connect(5, token, kept, func(p *packets.Packet) { p.Connect.Clean = false })
		if p := ann.next(packets.Publish); p.TopicName != "public" {
			t.Errorf("the resumed session delivered %s", p.TopicName)
		}
	})
}

func TestRefusalsNameTheLimit(t *testing.T) {
	const config = "limits: {perUser: {connections: 1, subscriptions: 1}, perConnection: {messagesPerSecond: 1}}"
	withLogins(t, config, func(t *testing.T, s *secured) {
		ann := s.user("ann")
		_, ack := s.connect(5, s.Token("ann", "#", time.Hour), func(p *packets.Packet) { p.Connect.ClientIdentifier = "d" })
		wantReason(t, ack, packets.ErrQuotaExceeded, "limits.perUser.connections")

		codes := []byte{ann.subscribe("a/#/b", 0), ann.subscribe("a", 0), ann.subscribe("a", 1), ann.subscribe("b", 0)}
		ann.unsubscribe("a")
		if codes = append(codes, ann.subscribe("b", 0)); string(codes) != "\x8f\x00\x01\x97\x00" {
			t.Errorf("SUBACK codes %x", codes)
		}
		began := time.Now()
		for _, qos := range []byte{1, 0, 0, 1} {
			ann.publish("t", "x", qos)
		}
		for range 2 {
			wantReason(t, ann.next(packets.Puback), packets.CodeSuccess, "")
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("four messages took %v at one a second", took)
		}
	})
}

func TestPacketBeyondTheBudget(t *testing.T) {
	withLogins(t, "limits: {memory: 16MiB}", func(t *testing.T, s *secured) {
		ann := s.user("ann")
		ann.subscribe("t", 0)
		ann.publish("t", strings.Repeat("x", 15<<20), 1)
		wantReason(t, ann.next(packets.Puback), packets.ErrQuotaExceeded, "limits.memory")
		body := strings.Repeat("0123456789", 20_000)
		ann.publish("t", body, 0)
		if p := ann.next(packets.Publish); string(p.Payload) != body {
			t.Errorf("got %d other bytes", len(p.Payload))
		}
	})
}

func TestPingPassesABlockedPublish(t *testing.T) {
	withLogins(t, "addressSettings: [{match: q, maxMessages: 1}]", func(t *testing.T, s *secured) {
		sender, _ := s.connect(4, s.Token("ann", "#", time.Hour))
		for n := range 3 {
			sender.publish("queue:///q", fmt.Sprint(n), 1)
		}
		sender.next(packets.Puback)
		sender.ping()
		worker := s.user("worker")
		worker.subscribe("queue:///q", 1)
		for n := range 3 {
			p := worker.next(packets.Publish)
			if string(p.Payload) != fmt.Sprint(n) {
				t.Errorf("got %s, want %d", p.Payload, n)
			}
			worker.acknowledge(p)
		}
		sender.next(packets.Puback)
		sender.next(packets.Puback)
		for range 2 {
			sender.publish("queue:///q", "x", 1)
		}
		sender.next(packets.Puback)
		s.Auth.Drain()
		sender.closed(packets.CodeSuccess)
	})
}

func TestAddressLimitsApplyToSessions(t *testing.T) {
	withLogins(t, "addressSettings: [{match: events.#, maxMessages: 2, whenFull: drop}]", func(t *testing.T, s *secured) {
		ann, sender := s.user("ann", kept), s.user("sender")
		ann.subscribe("events/a", 1)
		ann.subscribe("other", 1)
		ann.conn.Close()
		for _, topic := range slices.Repeat([]string{"events/a", "other"}, 5) {
			sender.publish(topic, "x", 1)
			sender.next(packets.Puback)
		}
		if n := s.Drops.Counts()[drops.QueueFull]; n != 3 {
			t.Errorf("%d messages were dropped, want 3", n)
		}
	})
}

// A refusal in a PUBACK would make the client give the message up.
func TestASessionThatStaysFullEndsThePublishersConnection(t *testing.T) {
	withLogins(t, "addressSettings: [{match: events, maxMessages: 1}]", func(t *testing.T, s *secured) {
		ann, sender := s.user("ann", kept), s.user("sender")
		ann.subscribe("events", 1)
		ann.conn.Close()
		sender.publish("events", "x", 1)
		sender.next(packets.Puback)
		sender.publish("events", "y", 1)
		wantReason(t, sender.next(packets.Disconnect), packets.ErrQuotaExceeded, "maxMessages")
	})
}

func TestADeviceTakesOverItsOwnPlace(t *testing.T) {
	for _, limits := range []string{"{connections: 1}", "{perUser: {connections: 1}}"} {
		withLogins(t, "limits: "+limits, func(t *testing.T, s *secured) {
			connect := func(id string) (*client, *packets.Packet) {
				return s.connect(5, s.Token("ann", "#", time.Hour), func(p *packets.Packet) {
					p.Connect.ClientIdentifier = id
				})
			}
			for range 3 {
				_, ack := connect("meter")
				wantReason(t, ack, packets.CodeSuccess, "")
				_, ack = connect("other")
				wantReason(t, ack, packets.ErrQuotaExceeded, "connections")
			}
		})
	}
}

func TestAFullSessionKeepsNoWillFromTheOthers(t *testing.T) {
	withLogins(t, "addressSettings: [{match: gone, maxMessages: 1}]", func(t *testing.T, s *secured) {
		away, watcher := s.user("away", kept), s.user("watcher")
		away.subscribe("gone", 1)
		away.conn.Close()
		watcher.subscribe("gone", 1)
		for _, name := range []string{"first", "second"} {
			device := s.user(name, func(p *packets.Packet) {
				x := &p.Connect
				x.WillFlag, x.WillQos, x.WillTopic, x.WillPayload = true, 1, "gone", []byte(name)
			})
			device.conn.Close()
			p := watcher.next(packets.Publish)
			if string(p.Payload) != name {
				t.Errorf("got the will of %s, want that of %s", p.Payload, name)
			}
			watcher.acknowledge(p)
			synctest.Wait()
		}
	})
}
