package mqtt

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// willing is a CONNECT with a will.
func willing(topic, text string, change func(*packets.Packet)) func(*packets.Packet) {
	return func(p *packets.Packet) {
		p.Connect.WillFlag, p.Connect.WillTopic, p.Connect.WillPayload, p.Connect.WillQos = true, topic, []byte(text), 1
		if change != nil {
			change(p)
		}
	}
}

// kept has a session outlive its connection.
func kept(p *packets.Packet) {
	p.Properties.SessionExpiryInterval, p.Properties.SessionExpiryIntervalFlag = 60, true
}

func (c *client) hears(want string) {
	c.t.Helper()
	if p := c.next(packets.Publish); string(p.Payload) != want {
		c.t.Errorf("%s, and not %s", p.Payload, want)
	}
}

// A will counts from when it is sent: nobody may have used its topic for long, and what it is good for begins then.
func TestWillOfALongConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{}
		configure(t, s, "")
		watcher, c := plug(t, s), plug(t, s)
		watcher.login("w", nil)
		watcher.subscribe("#", 1)
		c.login("c", willing("c/status", "gone", func(p *packets.Packet) { p.Connect.WillProperties.MessageExpiryInterval = 1 }))
		topic := address.Destination{Routing: address.Multicast, Name: "c.status"}
		for memory := s.Broker.(*broker.Memory); memory.Has(topic); {
			memory.Sweep()
		}
		time.Sleep(time.Hour)
		c.conn.Close()
		watcher.hears("gone")
	})
}

// A will that is to wait is sent when the session ends before, and not when the client is back.
func TestWillThatWaits(t *testing.T) {
	at := serve(t, &Server{}, "")
	watcher, _ := login(t, at, 5, "w", nil)
	watcher.subscribe("wills", 1)
	later := func(text string) func(*packets.Packet) {
		return willing("wills", text, func(p *packets.Packet) {
			kept(p)
			p.Connect.Clean = false
			p.Connect.WillProperties.WillDelayInterval = 50
		})
	}
	login(t, at, 5, "c", later("back again"))
	login(t, at, 5, "c", later("begins anew")) // takes the session over
	login(t, at, 5, "c", nil)                  // and this one ends it
	watcher.hears("begins anew")
	watcher.ping()
}

// DISCONNECT takes the will back if all is well, and with no other reason [MQTT-3.14.4-3].
func TestWillAndDisconnect(t *testing.T) {
	at := serve(t, &Server{}, "")
	watcher, _ := login(t, at, 5, "w", nil)
	watcher.subscribe("wills", 1)
	for reason, want := range map[byte]string{0: "", packets.CodeDisconnectWillMessage.Code: "said so", packets.ErrUnspecifiedError.Code: "an error"} {
		c, _ := login(t, at, 5, "c", willing("wills", want, nil))
		c.send(&packets.Packet{FixedHeader: header(packets.Disconnect, 0), ReasonCode: reason})
		if p, err := c.read(); err == nil {
			t.Errorf("%d after DISCONNECT", p.FixedHeader.Type)
		}
		if want != "" {
			watcher.hears(want)
		}
		watcher.ping()
	}
}

// A client may say at the end that its session is to be kept for longer than it said first.
func TestExpiryAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Server{}
		configure(t, s, "")
		brief := func(p *packets.Packet) {
			p.Connect.Clean = false
			p.Properties.SessionExpiryInterval, p.Properties.SessionExpiryIntervalFlag = 1, true
		}
		c := plug(t, s)
		c.login("c", brief)
		bye := &packets.Packet{FixedHeader: header(packets.Disconnect, 0), ReasonCode: packets.CodeDisconnectWillMessage.Code}
		kept(bye)
		c.send(bye)
		if p, err := c.read(); err == nil {
			t.Errorf("%d after DISCONNECT", p.FixedHeader.Type)
		}
		for _, row := range []struct {
			away    time.Duration
			present bool
		}{{59 * time.Second, true}, {2 * time.Second, false}} {
			time.Sleep(row.away)
			c = plug(t, s)
			if ack := c.login("c", brief); ack.SessionPresent != row.present {
				t.Errorf("after %v: present %t", row.away, ack.SessionPresent)
			}
			c.conn.Close()
			synctest.Wait()
		}
	})
}

// Programs that say one thing and go, one after the other with the same id: each is heard to its end, however soon the next one comes.
func TestOneAfterTheOther(t *testing.T) {
	at := serve(t, &Server{}, "")
	watcher, _ := login(t, at, 4, "w", nil)
	watcher.subscribe("#", 0)
	say := &packets.Packet{FixedHeader: header(packets.Publish, 0), TopicName: "said", Payload: []byte("x")}
	var last bytes.Buffer
	if err := errors.Join(say.PublishEncode(&last), (&packets.Packet{FixedHeader: header(packets.Disconnect, 0)}).DisconnectEncode(&last)); err != nil {
		t.Fatal(err)
	}
	const programs = 500
	for range programs {
		c, _ := login(t, at, 4, "same", willing("will", "rude", nil))
		if _, err := c.conn.Write(last.Bytes()); err != nil {
			t.Fatal(err)
		}
		c.conn.Close()
	}
	for range programs {
		watcher.hears("x")
	}
	watcher.ping()
}
