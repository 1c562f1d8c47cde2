package mqtt

import (
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"
)

const bridgeStatus = "$SYS/broker/connection/host.name/state"

// loginBridge connects as Mosquitto does by default.
func loginBridge(t *testing.T, at string, version byte) (*client, *packets.Packet) {
	c := dial(t, at, version)
	if version < 5 {
		c.version |= bridgeFlag
	}
	defer func() { c.version = version }()
	return c, c.login("host.name", func(p *packets.Packet) {
		p.Connect.Clean = false
		willing(bridgeStatus, "0", nil)(p)
	})
}

func TestABridgesStatusIsDiscardedAndItsSessionLasts(t *testing.T) {
	for _, version := range []byte{4, 5} {
		at := serve(t, &Server{}, "")
		c, _ := loginBridge(t, at, version)
		c.subscribe("$SYS/#", 1)
		c.subscribe("t", 1)
		watcher, _ := login(t, at, 5, "watcher", nil)
		watcher.subscribe("$SYS/#", 1)
		watcher.subscribe("t", 1)
		c.publish(bridgeStatus, "1", 1)
		if code := c.next(packets.Puback).ReasonCode; code != 0 {
			t.Errorf("version %d: the status got %#x", version, code)
		}
		c, ack := loginBridge(t, at, version)
		sender, _ := login(t, at, 5, "sender", nil)
		sender.publish(bridgeStatus, "not its own", 1)
		if code := sender.next(packets.Puback).ReasonCode; code != packets.ErrNotAuthorized.Code {
			t.Errorf("version %d: another client's status got %#x", version, code)
		}
		sender.publish("t", "first", 1)
		for _, receiver := range []*client{c, watcher} {
			if got := receiver.next(packets.Publish); got.TopicName != "t" || !ack.SessionPresent {
				t.Errorf("version %d: got %s, with the session present: %v", version, got.TopicName, ack.SessionPresent)
			}
		}
	}
}

func TestABridgeGetsNoMoreQoS2ThanItTakes(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := loginBridge(t, at, 4)
	c.subscribe("t", 2)
	sender, _ := login(t, at, 5, "sender", nil)
	for range bridgeWindow + 1 {
		sender.publish("t", "limited", 2)
		sender.next(packets.Pubrec)
	}
	sender.publish("t", "needs no answer", 0)
	for range bridgeWindow {
		c.next(packets.Publish)
	}
	if got := c.next(packets.Publish); got.FixedHeader.Qos != 0 {
		t.Errorf("got more than %d messages of QoS 2", bridgeWindow)
	}
}
