package mqtt

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mochi-mqtt/server/v2/packets"
)

func (c *client) acknowledge(p *packets.Packet) {
	c.t.Helper()
	c.send(&packets.Packet{FixedHeader: header(packets.Puback, 0), PacketID: p.PacketID})
}

func (c *client) unsubscribe(filter string) {
	c.t.Helper()
	c.id++
	c.send(&packets.Packet{FixedHeader: header(packets.Unsubscribe, 1), PacketID: c.id, Filters: packets.Subscriptions{{Filter: filter}}})
	c.next(packets.Unsuback)
}

// What a client has is its own to finish when it subscribes again, as it does whenever it connects, and when it unsubscribes: nobody gets it twice.
func TestWorkUnderWay(t *testing.T) {
	for _, filter := range []string{"queue:///jobs", "$share/g/jobs"} {
		at := serve(t, &Server{}, "")
		topic := "jobs"
		if filter[0] == 'q' {
			topic = filter
		}
		c, _ := login(t, at, 5, "c", func(p *packets.Packet) { p.Properties.ReceiveMaximum = 2 })
		sender, _ := login(t, at, 5, "s", nil)
		c.subscribe(filter, 1)
		send := func(n int) {
			sender.publish(topic, fmt.Sprint(n), 1)
			sender.next(packets.Puback)
		}
		send(0)
		send(1)
		zero, one := c.next(packets.Publish), c.next(packets.Publish)
		c.subscribe(filter, 1)
		c.acknowledge(zero)
		c.acknowledge(one)
		for n := 2; n < 5; n++ {
			send(n)
		}
		two, three := c.next(packets.Publish), c.next(packets.Publish) // the fifth waits for room
		if string(two.Payload) != "2" || string(three.Payload) != "3" {
			t.Errorf("%s: %s and %s again", filter, two.Payload, three.Payload)
		}
		other, _ := login(t, at, 5, "other", nil)
		other.subscribe(filter, 1)
		c.unsubscribe(filter)
		other.hears("4")
		c.acknowledge(two)
		c.ping()
		other.ping()
		c.conn.Close()
		other.hears("3") // which was not acknowledged
	}
}

// A queue for one consumer is still that one's when it subscribes again, at work as it is.
func TestOnlyConsumer(t *testing.T) {
	const only = "queue:///only?max-consumers=1"
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "c", nil)
	sender, _ := login(t, at, 5, "s", nil)
	c.subscribe(only, 1)
	sender.publish(only, "x", 1)
	c.hears("x")
	if code := c.subscribe(only, 1); code != 1 {
		t.Errorf("%#x", code)
	}
}

// A client that comes back and takes less at once than before gets no more than that.
func TestReceiveMaximumOfTheNextConnection(t *testing.T) {
	at := serve(t, &Server{}, "")
	keep := func(most uint16) func(*packets.Packet) {
		return func(p *packets.Packet) {
			kept(p)
			p.Connect.Clean, p.Properties.ReceiveMaximum = false, most
		}
	}
	c, _ := login(t, at, 5, "c", keep(10))
	c.subscribe("t", 1)
	sender, _ := login(t, at, 5, "s", nil)
	for n := range 4 {
		sender.publish("t", fmt.Sprint(n), 1)
		c.next(packets.Publish)
	}
	c.conn.Close()
	c, _ = login(t, at, 5, "c", keep(1))
	for n := range 4 {
		p := c.next(packets.Publish)
		if string(p.Payload) != fmt.Sprint(n) || !p.FixedHeader.Dup {
			t.Errorf("%s, and not %d", p.Payload, n)
		}
		c.ping() // and no second one
		c.acknowledge(p)
	}
}

// A client on a slow line hears that the server lives, however much waits for it: what it is sent goes in small parts.
func TestPingOnASlowLine(t *testing.T) {
	for _, qos := range []byte{0, 1} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{}
			configure(t, s, "")
			c, sender := plug(t, s), plug(t, s)
			c.login("c", nil)
			sender.login("s", nil)
			c.subscribe("pictures", qos)
			for range 100 {
				sender.publish("pictures", strings.Repeat("x", 100_000), qos)
				if qos > 0 {
					sender.next(packets.Puback)
				}
			}
			sender.ping()
			synctest.Wait() // all of it is on its way
			c.send(&packets.Packet{FixedHeader: header(packets.Pingreq, 0)})
			synctest.Wait() // the line is slower than the server, which has therefore handled the ping
			before := 0
			for p, err := c.read(); p.FixedHeader.Type != packets.Pingresp; p, err = c.read() {
				if err != nil {
					t.Fatal(err)
				}
				before++
			}
			if before > 10 {
				t.Errorf("QoS %d: %d pictures before the answer", qos, before)
			}
			for range 100 - before {
				c.next(packets.Publish)
			}
		})
	}
}

// A program that is started again, and kept nothing, begins with the ids that it had: what it says then is not taken for what it said before.
func TestForgetfulClient(t *testing.T) {
	at := serve(t, &Server{}, "")
	watcher, _ := login(t, at, 4, "w", nil)
	watcher.subscribe("t", 0)
	for _, body := range []string{"first life", "second life"} {
		c, _ := login(t, at, 4, "c", func(p *packets.Packet) { p.Connect.Clean = false })
		for range 2 {
			c.id = 0
			c.publish("t", body, 2)
			c.next(packets.Pubrec)
		}
		c.conn.Close() // before it could say that it knows
		watcher.hears(body)
	}
	watcher.ping()
}
