package mqtt

import (
	"testing"

	"github.com/mochi-mqtt/server/v2/packets"
)

func withUser(pairs ...string) (p packets.Properties) {
	for ; len(pairs) > 0; pairs = pairs[2:] {
		p.User = append(p.User, packets.UserProperty{Key: pairs[0], Val: pairs[1]})
	}
	return p
}

func TestSelectorPriorityAndDelay(t *testing.T) {
	at := serve(t, &Server{}, "")
	c, _ := login(t, at, 5, "receiver", nil)
	sender, _ := login(t, at, 5, "sender", nil)
	publish := func(topic, body string, pairs ...string) byte {
		sender.send(&packets.Packet{
			FixedHeader: header(packets.Publish, 1), PacketID: 1, TopicName: topic, Payload: []byte(body),
			Properties: withUser(pairs...),
		})
		return sender.next(packets.Puback).ReasonCode
	}
	subscribe := func(filter, selector string) byte {
		c.send(&packets.Packet{
			FixedHeader: header(packets.Subscribe, 1), PacketID: 1, Filters: packets.Subscriptions{{Filter: filter}},
			Properties: withUser(selectorProperty, selector),
		})
		return c.next(packets.Suback).ReasonCodes[0]
	}
	receives := func(body, types string) {
		t.Helper()
		if p := c.next(packets.Publish); string(p.Payload) != body || userProperty(p.Properties.User, typesProperty) != types {
			t.Errorf("got %q with %v, want %q with types %q", p.Payload, p.Properties.User, body, types)
		}
	}
	const queue = "queue:///q"
	publish(queue, "later", "n", "7", delayProperty, "3600000")
	publish(queue, "small", "n", "1")
	publish(queue, "normal", "n", "10")
	publish(queue, "urgent", "n", "7", typesProperty, "n=int", priorityProperty, "9")
	subscribe(queue, "n > 5")
	receives("urgent", "n=int")
	receives("normal", "")
	subscribe(queue, "")
	receives("small", "")
	for filter, topic := range map[string]string{"a/+": "a/1", "$share/g/b": "b"} {
		subscribe(filter, "n = 1")
		publish(topic, "skipped")
		publish(topic, "due", "n", "1", delayProperty, "1")
		receives("due", "")
	}
	for i, code := range []byte{
		subscribe("c", "n ="), publish("c", "", priorityProperty, "10"), publish("c", "", delayProperty, "soon"),
		publish("c", "", typesProperty, "n=int"),
	} {
		if code != packets.ErrImplementationSpecificError.Code {
			t.Errorf("invalid option %d got code %#x", i, code)
		}
	}
}
