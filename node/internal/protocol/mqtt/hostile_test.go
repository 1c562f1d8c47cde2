package mqtt

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"
	"golang.org/x/crypto/bcrypt"

	"github.com/hyroute/hyroute/internal/testbed/timeouts"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

func (c *client) ping() {
	c.t.Helper()
	c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
	c.next(packets.Pingresp)
}

// Clients that come at once with one id, and all go on with its session: one of them has it at a time.
func TestOneIDAtOnce(t *testing.T) {
	at := serve(t, &Server{}, "")
	var say bytes.Buffer
	p := connect(4, "victim")
	p.Connect.Clean = false
	if err := p.ConnectEncode(&say); err != nil {
		t.Fatal(err)
	}
	for i := byte(1); i < 200; i++ {
		say.Write([]byte{0x34, 5, 0, 1, 'a', 0, i})
	}
	for i := byte(1); i < 200; i++ {
		say.Write([]byte{0x62, 2, 0, i})
	}
	for range 20 {
		var group sync.WaitGroup
		for range 8 {
			conn, err := net.Dial("tcp", at)
			if err != nil {
				t.Fatal(err)
			}
			group.Go(func() {
				defer conn.Close()
				if _, err := conn.Write(say.Bytes()); err != nil {
					return // another one has the session
				}
				// Wait until the server is through with it, or it could take the session from the last login.
				_ = conn.(*net.TCPConn).CloseWrite()
				_ = conn.SetReadDeadline(time.Now().Add(timeouts.Short))
				_, _ = io.Copy(io.Discard, conn)
			})
		}
		group.Wait()
	}
	c, ack := login(t, at, 4, "victim", func(p *packets.Packet) { p.Connect.Clean = false })
	if !ack.SessionPresent {
		t.Error("the session is gone")
	}
	c.ping()
}

// What STOMP takes and MQTT can not say is left out, and the packet can be read.
func TestHeadersOfOthers(t *testing.T) {
	s := &Server{}
	c, _ := login(t, serve(t, s, ""), 5, "c", nil)
	c.subscribe("t", 1)
	d := address.Destination{Routing: address.Multicast, Name: "t"}
	m := &broker.Message{To: d, QoS: 1, ContentType: "a\x00b", Headers: []broker.Header{{Key: "long", Value: strings.Repeat("v", 70_000)}, {Key: "bad", Value: "\xff"}, {Key: "good", Value: "x"}}}
	if err := s.Broker.Send(d, m); err != nil {
		t.Fatal(err)
	}
	if p := c.next(packets.Publish); len(p.Properties.User) != 1 || p.Properties.User[0].Key != "good" || p.Properties.ContentType != "" {
		t.Errorf("%+v", p.Properties)
	}
}

// A queue that went while the client was away, for nothing was in it, is there again; one that is somebody's own is refused.
func TestQueuesOfASession(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	memory := s.Broker.(*broker.Memory)
	keep := func(p *packets.Packet) { p.Connect.Clean = false }
	c, _ := login(t, at, 4, "c", keep)
	c.subscribe("queue:///q", 1)
	c.send(&packets.Packet{FixedHeader: header(packets.Disconnect, 0)})
	c.closed(packets.CodeSuccess)
	q := address.Destination{Routing: address.Anycast, Name: "q"}
	for memory.Has(q) {
		memory.Sweep()
	}
	c, _ = login(t, at, 4, "c", keep)
	c.ping()
	c.publish("queue:///q", "x", 0)
	if p := c.next(packets.Publish); string(p.Payload) != "x" {
		t.Errorf("%s", p.Payload)
	}
	own := address.Destination{Routing: address.Anycast, Name: "own"}
	if err := memory.Create(broker.Address{Destination: own}); err != nil {
		t.Fatal(err)
	}
	queue, err := memory.Queue(own)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := queue.Consume(nil, broker.ConsumerOptions{Exclusive: true}); err != nil {
		t.Fatal(err)
	}
	if code := c.subscribe("queue:///own", 1); code != 0x80 {
		t.Errorf("%#x", code)
	}
}

// A client of 3.1.1 can not be told how much it may have under way.
func TestBurstOfQoS2(t *testing.T) {
	c, _ := login(t, serve(t, &Server{}, ""), 4, "c", nil)
	var all []byte
	for i := 1; i <= 2000; i++ {
		all = append(all, 0x34, 5, 0, 1, 'a', byte(i>>8), byte(i))
	}
	done := make(chan error, 1)
	go func() {
		_, err := c.conn.Write(all)
		done <- err
	}()
	for range 2000 {
		c.next(packets.Pubrec)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// What was under way at an UNSUBSCRIBE makes room for the rest when the client is through with it, and not before.
func TestRoomAfterUnsubscribe(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", func(p *packets.Packet) { p.Properties.ReceiveMaximum = 2 })
	c.subscribe("queue:///q", 1)
	c.subscribe("t", 1)
	s, _ := login(t, at, 5, "s", nil)
	for _, topic := range []string{"queue:///q", "queue:///q", "t"} {
		s.publish(topic, topic, 1)
		s.next(packets.Puback)
	}
	one := c.next(packets.Publish)
	c.next(packets.Publish)
	c.unsubscribe("queue:///q")
	c.acknowledge(one)
	c.hears("t")
}

// Each byte is a sign of life, also in the middle of a packet.
func TestKeepAliveOfASlowClient(t *testing.T) {
	withLogins(t, "", func(t *testing.T, s *secured) {
		c, _ := s.connect(4, s.Token("ann", "#", time.Hour), func(p *packets.Packet) { p.Connect.Keepalive = 1 })
		for _, b := range []byte("\x30\x0b\x00\x01a12345678") {
			time.Sleep(time.Second)
			if _, err := c.conn.Write([]byte{b}); err != nil {
				t.Fatal(err)
			}
		}
		c.ping()
	})
}

// One of too many filters is refused, and the others stay.
func TestTooManyFilters(t *testing.T) {
	c, _ := login(t, serve(t, &Server{}, ""), 5, "c", nil)
	const mostFilters = 16384 // the default of limits.perConnection.subscriptions
	all := make(packets.Subscriptions, mostFilters+1)
	for i := range all {
		all[i].Filter = fmt.Sprint("f/", i)
	}
	c.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: 1, Filters: all})
	codes := c.next(packets.Suback).ReasonCodes
	if codes[mostFilters-1] != 0 || codes[mostFilters] != packets.ErrQuotaExceeded.Code {
		t.Errorf("%#x, %#x", codes[mostFilters-1], codes[mostFilters])
	}
	c.ping()
}

// A name of another protocol may be too long in the words of MQTT: it is left out, and what follows can be read.
func TestTopicThatGrows(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	for _, version := range []byte{4, 5} {
		c, _ := login(t, at, version, "c", nil)
		c.subscribe("#", 1)
		for _, name := range []string{strings.Repeat("/", 30_000), "short"} { // a slash is no level there: %2F
			d := address.Destination{Routing: address.Multicast, Name: name}
			if err := s.Broker.Create(broker.Address{Destination: d}); err != nil {
				t.Fatal(err)
			}
			if err := s.Broker.Send(d, &broker.Message{To: d, Body: []byte(name), QoS: 1}); err != nil {
				t.Fatal(err)
			}
		}
		c.hears("short")
	}
}

// What expires while a client is busy with others is not sent to it any more.
func TestExpiredOnTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, sender := oneByOne(t)
		for i, body := range []string{"first", "late", "last"} {
			p := &packets.Packet{FixedHeader: header(packets.Publish, 1), PacketID: uint16(i + 1), TopicName: "t", Payload: []byte(body)}
			if body == "late" {
				p.Properties.MessageExpiryInterval = 1
			}
			sender.send(p)
			sender.next(packets.Puback)
		}
		first := c.next(packets.Publish)
		time.Sleep(2 * time.Second)
		c.acknowledge(first)
		c.hears("last")
	})
}

// No Local is about the client that publishes, and not about that of another user with the same id.
func TestNoLocalOfTwoUsers(t *testing.T) {
	hash, err := bcrypt.GenerateFromPassword([]byte("p"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	rights := `, passcode: "` + string(hash) + `", rights: [{pattern: "#", send: true, consume: true, createAddress: true}]}`
	at := serve(t, &Server{}, "users: [{name: a"+rights+", {name: b"+rights+"]")
	as := func(user string) *client {
		c, _ := login(t, at, 5, "same", func(p *packets.Packet) {
			p.Connect.UsernameFlag, p.Connect.PasswordFlag = true, true
			p.Connect.Username, p.Connect.Password = []byte(user), []byte("p")
		})
		return c
	}
	a, b := as("a"), as("b")
	a.send(&packets.Packet{FixedHeader: header(packets.Subscribe, 1), PacketID: 1, Filters: packets.Subscriptions{{Filter: "t", NoLocal: true}}})
	a.next(packets.Suback)
	a.publish("t", "mine", 0)
	b.publish("t", "yours", 0)
	a.hears("yours")
}
