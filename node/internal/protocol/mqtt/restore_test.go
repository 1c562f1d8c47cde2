package mqtt

import (
	"bufio"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/internal/storage/journal/journaltest"
	"github.com/hyroute/hyroute/node/internal/tests/protocoltest"
	"github.com/hyroute/hyroute/node/internal/wallclock"
	"github.com/hyroute/hyroute/node/internal/wallclock/wallclocktest"
)

type durableNode struct {
	*protocoltest.Node
	t      *testing.T
	log    *journaltest.Log
	server *Server
	clock  *wallclock.Clock
}

func withDurableNode(t *testing.T, test func(*testing.T, *durableNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &durableNode{t: t}
		n.start(&journaltest.Log{})
		test(t, n)
	})
}

func (n *durableNode) start(log *journaltest.Log) {
	n.Node, n.log = protocoltest.NewWithClock(n.t, "", n.clock), log
	n.t.Cleanup(synctest.Wait) // for the sessions to be unloaded
	n.Restore(log)
	n.server = &Server{Broker: n.Broker, Resolver: n.Resolver, Auth: n.Auth, Budget: n.Budget, Drops: n.Drops}
	if n.server.Restore(); n.Broker.Sync() != nil {
		n.t.Fatal(n.Broker.Sync())
	}
}

func (n *durableNode) crash() {
	synctest.Wait()
	n.Broker.Journal().Close()
	n.start(n.log.Crash())
}

// join connects with a session that lasts a minute, and checks whether that was present.
func (n *durableNode) join(id string, present bool, changes ...func(*packets.Packet)) *client {
	n.t.Helper()
	conn := n.Dial(n.server.Serve)
	c := &client{t: n.t, conn: conn, in: bufio.NewReader(conn), version: 5}
	answer := c.login(id, func(p *packets.Packet) {
		p.Connect.Clean, p.Connect.PasswordFlag, p.Connect.Password = false, true, []byte(n.Token("ann", "#", time.Hour))
		p.Properties.SessionExpiryInterval, p.Properties.SessionExpiryIntervalFlag = 60, true
		for _, change := range changes {
			change(p)
		}
	})
	if answer.ReasonCode != 0 || answer.SessionPresent != present {
		n.t.Fatalf("%s: code %#x, session present: %t", id, answer.ReasonCode, answer.SessionPresent)
	}
	return c
}

func withoutExpiry(p *packets.Packet) { p.Properties.SessionExpiryInterval = 0 }

func (c *client) receives(topic, body string, dup bool) (id uint16) {
	c.t.Helper()
	p := c.next(packets.Publish)
	if p.TopicName != topic || string(p.Payload) != body || p.FixedHeader.Dup != dup {
		c.t.Fatalf("got %s %q with DUP %t, want %s %q", p.TopicName, p.Payload, p.FixedHeader.Dup, topic, body)
	}
	return p.PacketID
}

func TestNothingLeavesBeforeTheSync(t *testing.T) {
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		c, sender := n.join("c", false), n.join("sender", false)
		c.subscribe("t", 2)
		n.log.Pause()
		for _, qos := range []byte{1, 2, 2, 1} {
			sender.publish("t", "x", qos)
		}
		if synctest.Wait(); n.Broker.Stats().Received != 4 {
			t.Error("the sends were not pipelined")
		}
		n.crash()
		for _, c := range []*client{c, sender} {
			if p, err := c.read(); err == nil {
				t.Errorf("got %s for a message that was never stored", packets.PacketNames[p.FixedHeader.Type])
			}
		}
	})
}

func TestQoS2SurvivesACrashAtEachStep(t *testing.T) {
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		c, sender := n.join("c", false), n.join("sender", false)
		restart := func() {
			n.crash()
			c, sender = n.join("c", true), n.join("sender", true)
		}
		c.subscribe("a/+", 2)
		sender.publish("a/b", "once", 2)
		sender.next(packets.Pubrec)
		id := c.receives("a/b", "once", false)

		restart()
		sender.publish("a/b", "once", 2) // under the same identifier
		sender.next(packets.Pubrec)
		if again := c.receives("a/b", "once", true); again != id {
			t.Errorf("identifier %d became %d", id, again)
		}
		c.send(&packets.Packet{FixedHeader: header(packets.Pubrec, 0), PacketID: id})
		c.next(packets.Pubrel)

		restart()
		c.send(&packets.Packet{FixedHeader: header(packets.Pubcomp, 0), PacketID: c.next(packets.Pubrel).PacketID})
		sender.send(&packets.Packet{FixedHeader: header(packets.Pubrel, 1), PacketID: 1})
		if code := sender.next(packets.Pubcomp).ReasonCode; code != 0 {
			t.Errorf("PUBCOMP has code %#x", code)
		}

		restart()
		sender.publish("a/b", "once", 2) // the identifier is free, so this is a new message
		if c.receives("a/b", "once", false) == id {
			t.Error("the identifiers started again")
		}
	})
}

func TestEachKindOfFilterSurvivesACrash(t *testing.T) {
	for filter, topic := range map[string]string{
		"a/#": "a/b", "topic:///a/b": "topic:///a/b", "$share/g/a/+": "a/b", "queue:///q": "queue:///q",
	} {
		withDurableNode(t, func(t *testing.T, n *durableNode) {
			c := n.join("c", false)
			c.subscribe(filter, 0)
			c.subscribe(filter, 1)
			n.join("clean", false, withoutExpiry).subscribe("$share/other/a/b", 1)
			for _, body := range []string{"1", "2"} {
				n.crash()
				n.join("clean", false, withoutExpiry).publish(topic, body, 1)
			}
			n.crash()
			c = n.join("c", true)
			c.receives(topic, "1", false)
			c.receives(topic, "2", false)
			filters := packets.Subscriptions{{Filter: filter}}
			c.send(&packets.Packet{FixedHeader: header(packets.Unsubscribe, 1), PacketID: 1, Filters: filters})
			c.next(packets.Unsuback)
			if n.crash(); n.Broker.Stats().Bindings != 0 {
				t.Errorf("%s: bindings are left", filter)
			}
			if filter == "a/#" {
				n.join("c", true).receives(topic, "1", true)
			}
			for log, records := n.log, 0; records < log.Len(); records++ {
				n.start(log.CrashAt(records)) // a half-made change must not prevent the start
			}
		})
	}
}

func TestExpiryAndWillsContinueAfterACrash(t *testing.T) {
	will := func(delay uint32) func(*packets.Packet) {
		return func(p *packets.Packet) {
			x := &p.Connect
			x.WillFlag, x.WillQos, x.WillTopic, x.WillPayload = true, 1, "queue:///wills", []byte(x.ClientIdentifier)
			x.WillProperties.WillDelayInterval = delay
		}
	}
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		n.join("clean", false, withoutExpiry, will(0))
		n.join("returning", false, will(5))
		n.join("away", false, will(50)).conn.Close()
		time.Sleep(40 * time.Second)
		n.crash()
		if n.crash(); n.Broker.Stats().Waiting != 1 {
			t.Errorf("%d wills at the start, want 1", n.Broker.Stats().Waiting)
		}
		n.join("returning", true)
		time.Sleep(21 * time.Second)
		if n.crash(); n.Broker.Stats().Waiting != 2 {
			t.Errorf("%d wills, want 2", n.Broker.Stats().Waiting)
		}
		c := n.join("away", false)
		c.subscribe("queue:///wills", 1)
		c.receives("queue:///wills", "clean", false)
		c.receives("queue:///wills", "away", false)
	})
}

func TestPersistentSessionsWarnOnceAndOnlyInMemory(t *testing.T) {
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		warnings := func(want int) {
			if t.Helper(); strings.Count(log.String(), "--memory") != want {
				t.Errorf("want %d warnings in %q", want, &log)
			}
		}
		n.server.Logger = logger
		n.join("stored", false)
		n.Node = protocoltest.New(t, "")
		n.server = &Server{Broker: n.Broker, Resolver: n.Resolver, Auth: n.Auth, Logger: logger}
		n.join("clean", false, withoutExpiry)
		warnings(0)
		n.join("a", false)
		n.join("b", false)
		warnings(1)
	})
}

func TestAStepOfTheClockEndsNoStoredSession(t *testing.T) {
	withDurableNode(t, func(t *testing.T, n *durableNode) {
		n.join("returns", false).conn.Close()
		n.join("stays away", false).conn.Close()
		time.Sleep(30 * time.Second)
		n.Broker.Journal().Close()
		clock, step := wallclocktest.New()
		step(365 * 24 * time.Hour)
		n.clock = clock
		n.start(n.log.Crash())
		n.crash()
		time.Sleep(29 * time.Second)
		n.join("returns", true)
		time.Sleep(2 * time.Second)
		n.join("stays away", false)
	})
}
