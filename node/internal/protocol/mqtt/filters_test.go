package mqtt

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// Retained messages: for who comes later, marked as such, and with the very topic.
func TestRetained(t *testing.T) {
	at := serve(t, &Server{}, "")
	sender, _ := login(t, at, 5, "s", nil)
	sender.retain("T/E.D.M", "old")
	c, _ := login(t, at, 5, "c", nil)
	c.subscribe("T/E/D/M", 1)
	c.subscribe("T/+", 1)
	if p := c.next(packets.Publish); p.TopicName != "T/E.D.M" || !p.FixedHeader.Retain {
		t.Errorf("%s, retain %t", p.TopicName, p.FixedHeader.Retain)
	}
	sender.retain("T/E.D.M", "new")
	if p := c.next(packets.Publish); p.TopicName != "T/E.D.M" || p.FixedHeader.Retain || string(p.Payload) != "new" {
		t.Errorf("%s %s, retain %t", p.TopicName, p.Payload, p.FixedHeader.Retain)
	}
	sender.retain("T/E.D.M", "")
	c.next(packets.Publish)
	late, _ := login(t, at, 5, "late", nil)
	late.subscribe("#", 1)
	late.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
	late.next(packets.Pingresp)
}

// Faults that users have reported in other brokers.
func TestFilters(t *testing.T) {
	at := serve(t, &Server{}, "")
	for name, row := range map[string]struct {
		filters []string
		topic   string
		copies  int
	}{
		"a comma is a letter":                   {[]string{"p,q"}, "p,q", 1},
		"dots inside levels":                    {[]string{"foo.bar/+"}, "foo.bar/bar.foo", 1},
		"shared, in 3.1.1 too":                  {[]string{"$share/g/t/#"}, "t/1", 1},
		"a share that is misspelt":              {[]string{"$shared/g/some/topic"}, "some/topic", 0},
		"a slash that is no level":              {[]string{"topic:///a%2Fb"}, "a/b", 0},
		"overlapping filters give one copy":     {[]string{"a/#", "a/+", "a/b"}, "a/b", 1},
		"a queue's name is no topic":            {[]string{"queue:///x"}, "x", 0},
		"a full name that is a topic's":         {[]string{"topic:///x/y"}, "x/y", 1},
		"a topic that looks like a queue's URI": {[]string{"queue://q"}, "queue:///q", 1},
	} {
		for _, version := range []byte{4, 5} {
			c, _ := login(t, at, version, "", nil)
			for _, f := range row.filters {
				if code := c.subscribe(f, 1); code > 2 {
					t.Errorf("%s: %s: %#x", name, f, code)
				}
			}
			c.publish(row.topic, "x", 0)
			c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
			copies := 0
			for {
				p, err := c.read()
				if err != nil {
					t.Fatalf("%s: %v", name, err)
				}
				if p.FixedHeader.Type == packets.Pingresp {
					break
				}
				copies++
			}
			if copies != row.copies {
				t.Errorf("%s (version %d): %d copies, and not %d", name, version, copies, row.copies)
			}
			c.conn.Close()
		}
	}
}

// A pattern that begins with a wildcard has nothing to do with what is the server's, and two filters give one copy.
func TestServersTopics(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	c, _ := login(t, at, 4, "c", nil)
	c.subscribe("+/#", 0)
	load := address.Destination{Routing: address.Multicast, Name: "$SYS.load"}
	if err := s.Broker.Create(broker.Address{Destination: load}); err != nil {
		t.Fatal(err)
	}
	say := func(body string) {
		if err := s.Broker.Send(load, &broker.Message{To: load, Body: []byte(body)}); err != nil {
			t.Fatal(err)
		}
	}
	say("1")
	c.subscribe("$SYS/#", 0)
	say("2")
	if p := c.next(packets.Publish); string(p.Payload) != "2" || p.TopicName != "$SYS/load" {
		t.Errorf("%s %s", p.TopicName, p.Payload)
	}
	c.publish("$SYS/load", "mine", 1)
	if p, err := c.read(); !errors.Is(err, io.EOF) {
		t.Errorf("%v, %v", p, err)
	}
}

// Unsubscribing one shared filter does not end, or keep, another.
func TestUnsubscribeShared(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", nil)
	c.subscribe("$share/g1/a/b/c1", 1)
	c.send(&packets.Packet{FixedHeader: header(packets.Unsubscribe, 1), PacketID: 9, Filters: packets.Subscriptions{{Filter: "$share/g1/a/b/c1"}, {Filter: "never"}}})
	if codes := c.next(packets.Unsuback).ReasonCodes; !bytes.Equal(codes, []byte{0, packets.CodeNoSubscriptionExisted.Code}) {
		t.Errorf("%v", codes)
	}
	c.subscribe("$share/g1/a/b/c2", 1)
	c.publish("a/b/c1", "no", 0)
	c.publish("a/b/c2", "yes", 0)
	if p := c.next(packets.Publish); string(p.Payload) != "yes" {
		t.Errorf("%s", p.Payload)
	}
}

// Each group gets all messages.
func TestGroups(t *testing.T) {
	at := serve(t, &Server{}, "")
	var clients []*client
	for _, group := range []string{"a", "a", "b"} {
		c, _ := login(t, at, 4, "", nil)
		c.subscribe("$share/"+group+"/t", 0)
		c.ping() // a member gets its turns from just after the SUBACK
		clients = append(clients, c)
	}
	for range 10 {
		clients[2].publish("t", "x", 0)
	}
	for i, want := range []int{5, 5, 10} {
		for range want {
			clients[i].next(packets.Publish)
		}
		clients[i].ping()
	}
}

// Where answers go is in the words of whoever asked [MQTT-3.3.2-15], and a URI where MQTT has no words of its own.
func TestResponseTopic(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", nil)
	c.subscribe("ask", 0)
	for topic, want := range map[string]string{
		"answers/me": "answers/me", "a.b/*/c": "a.b/*/c", "/": "/", "queue:///answers": "queue:///answers", "a::b": "a::b", "a\tb": "a\tb",
		"topic:///a%2Fb": "topic:///a%2Fb", "queue:///a%2Fb": "queue:///a%2Fb", "queue:///a/b": "queue:///a.b", "no/#": "",
	} {
		p := &packets.Packet{FixedHeader: header(packets.Publish, 0), TopicName: "ask", Mods: packets.Mods{AllowResponseInfo: true}}
		p.Properties.ResponseTopic = topic
		c.send(p)
		if got := c.next(packets.Publish).Properties.ResponseTopic; got != want {
			t.Errorf("%s, and not %s", got, want)
		}
	}
}
