package stomp

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/stompheader"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

func has(s *Server, routing address.Routing, name string) bool {
	return s.Broker.Has(address.Destination{Routing: routing, Name: name})
}

// A prefix makes what it says, and nothing else.
func TestPrefixesMakeTheirType(t *testing.T) {
	s := &Server{}
	c := login(t, serve(t, s, ""), stompheader.V12)
	c.do("SEND", "waits", "destination:/queue/q1")
	c.do("SEND", "nobody", "destination:/topic/t1")
	if !has(s, address.Anycast, "q1") || has(s, address.Multicast, "q1") || !has(s, address.Multicast, "t1") || has(s, address.Anycast, "t1") {
		t.Error("another type was made")
	}
	c.do("SUBSCRIBE", "", "destination:/topic/t1", "id:1")
	c.do("SUBSCRIBE", "", "destination:/queue/q1", "id:2")
	if m := c.next("MESSAGE"); string(m.Body) != "waits" {
		t.Errorf("%s", m.Body)
	}
}

// A queue has nothing to do with a topic's subscription, or with a pattern, that is called the same.
func TestQueuesOfOneName(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	c := login(t, at, stompheader.V12, "client-id:c")
	c.do("SUBSCRIBE", "", "destination:/topic/news", "id:1", "durable-subscription-name:q")
	c.do("SUBSCRIBE", "", `destination:/topic/news\c\cq`, "id:2")
	c.do("SUBSCRIBE", "", "destination:/topic/a.*", "id:3")
	other := login(t, at, stompheader.V12)
	for i, name := range []string{"q", "news", "a.b"} {
		other.do("SUBSCRIBE", "", "destination:/queue/"+name, fmt.Sprint("id:", i))
		other.do("SEND", name, "destination:/queue/"+name)
		if m := other.next("MESSAGE"); string(m.Body) != name {
			t.Errorf("%s: %s", name, m.Body)
		}
	}
	other.do("SEND", "topic", "destination:/topic/news")
	for range 2 {
		if m := c.next("MESSAGE"); string(m.Body) != "topic" {
			t.Errorf("%s", m.Body)
		}
	}
	other.do("SEND", "topic", "destination:/topic/a.b")
	if m := c.next("MESSAGE"); m.Value("destination") != "/topic/a.b" {
		t.Errorf("%v", m.Headers)
	}
	other.write("DISCONNECT\nreceipt:end\n\n\x00")
	other.next("RECEIPT") // nothing came before it
}

// A prefix of the old days is a part of the name, unless it is configured.
func TestLegacyPrefix(t *testing.T) {
	for config, name := range map[string]string{
		"": "jms.queue.health", `transports: {stomp: {anycastPrefixes: ["jms.queue."]}}`: "health",
	} {
		s := &Server{}
		c := login(t, serve(t, s, config), stompheader.V12)
		c.do("SEND", "x", "destination:jms.queue.health")
		if !has(s, address.Anycast, name) {
			t.Errorf("%q: there is no queue %s", config, name)
		}
	}
}

// One queue of a topic, which is there, is made, or may not be.
func TestQueueOfATopic(t *testing.T) {
	s := &Server{}
	at := serve(t, s, `addresses: ["topic:///news", "topic:///closed"]
addressSettings: [{match: closed, autoCreateQueues: false}]`)
	for range 2 {
		c := login(t, at, stompheader.V12)
		c.do("SUBSCRIBE", "", `destination:news\c\caudit`, "id:1")
	}
	sender := login(t, at, stompheader.V12)
	sender.write("SUBSCRIBE\nid:1\ndestination:closed\\c\\caudit\n\n\x00")
	sender.refused("NO_AUTOCREATE(broker)")
}

// An application's name for a queue is that of STOMP with its prefix, with nothing configured.
func TestApplicationsQueue(t *testing.T) {
	s := &Server{}
	c := login(t, serve(t, s, ""), stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/Queue.user12345", "id:1")
	for _, name := range []string{"Queue.user12345", "queue://Queue.user12345", "queue:///Queue.user12345"} {
		d, err := address.Queue(name)
		if err != nil {
			t.Fatal(err)
		}
		r, err := s.Resolver.Resolve(destinations.Request{Transport: destinations.Native, Name: d.String(), Use: destinations.Send})
		if err != nil || r.Effect != destinations.Existing {
			t.Fatalf("%s: %v, %v", name, r, err)
		}
		if err := s.Broker.Send(r.Destination, &broker.Message{To: r.Destination, Body: []byte(name), QoS: 1}); err != nil {
			t.Fatal(err)
		}
		if m := c.next("MESSAGE"); string(m.Body) != name {
			t.Errorf("%s: %s", name, m.Body)
		}
	}
}

// Where a dead letter came from is written on it, and decides nothing any more.
func TestDeadLetter(t *testing.T) {
	s := &Server{}
	at := serve(t, s, `addressSettings: [{match: "#", maxDeliveryAttempts: 1, deadLetter: "queue:///dead"}]`)
	c := login(t, at, stompheader.V12)
	c.do("SUBSCRIBE", "", `destination:/topic/t\c\cq`, "id:1", "ack:client-individual")
	c.do("SEND", "bad", "destination:/topic/t")
	c.do("NACK", "", "id:"+c.next("MESSAGE").Value("ack"))
	c.do("SUBSCRIBE", "", "destination:dead", "id:2")
	m := c.next("MESSAGE")
	if string(m.Body) != "bad" || m.Value(broker.OriginalAddress) != "topic:///t" || m.Value(broker.OriginalQueue) != "q" || m.Value("subscription") != "2" {
		t.Errorf("%v %s", m.Headers, m.Body)
	}
	var refused *address.DestinationError
	if _, err := s.Resolver.Resolve(destinations.Request{Transport: destinations.STOMP, Name: "dead", Type: "topic", Use: destinations.Send}); !errors.As(err, &refused) {
		t.Error(err)
	}
}

// A client that sends its heart-beats stays, whatever else it does not send.
func TestHeartBeatsCount(t *testing.T) {
	withLogins(t, "", func(t *testing.T, s *secured) {
		c := s.connect(s.Token("ann", "#", time.Hour), "heart-beat:10000,0")
		c.next("CONNECTED")
		for range 10 {
			time.Sleep(10 * time.Second)
			c.write("\n")
		}
		c.do("SEND", "x", "destination:/queue/q")
	})
}

// What was written before the end of a subscription, or of the connection, does not come again.
func TestEndOfASubscription(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	sender := login(t, at, stompheader.V12)
	for command, header := range map[string]string{"UNSUBSCRIBE": "id:1", "DISCONNECT": "a:b"} {
		for n := range 300 {
			sender.do("SEND", fmt.Sprint(n), "destination:/queue/q")
		}
		c := login(t, at, stompheader.V12)
		c.write("SUBSCRIBE\nid:1\ndestination:/queue/q\n\n\x00")
		c.do(command, "", header)
		got := map[string]bool{}
		for _, m := range c.early {
			got[string(m.Body)] = true
		}
		d := login(t, at, stompheader.V12)
		d.write("SUBSCRIBE\nid:1\ndestination:/queue/q\n\n\x00")
		for len(got) < 300 {
			if m := d.next("MESSAGE"); got[string(m.Body)] {
				t.Fatalf("%s: %s came twice", command, m.Body)
			} else {
				got[string(m.Body)] = true
			}
		}
		d.do("DISCONNECT", "")
	}
}

// An ACK of the connection before says nothing of this one's messages.
func TestAckOfAnotherConnection(t *testing.T) {
	at := serve(t, &Server{}, "")
	c := login(t, at, stompheader.V12)
	c.do("SEND", "x", "destination:/queue/q")
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client-individual")
	old := c.next("MESSAGE").Value("ack")
	c.do("DISCONNECT", "")
	c = login(t, at, stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client-individual")
	c.next("MESSAGE")
	c.do("ACK", "", "id:"+old)
	c.do("DISCONNECT", "")
	c = login(t, at, stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1")
	if m := c.next("MESSAGE"); string(m.Body) != "x" {
		t.Errorf("%s", m.Body)
	}
}

// Headers that mean something are ours to write, whatever an application of another protocol calls its own, and nobody ends a frame with one.
func TestHeadersOfOthers(t *testing.T) {
	s := &Server{}
	at := serve(t, s, "")
	d := address.Destination{Routing: address.Multicast, Name: "t"}
	for _, v := range []stompheader.Version{stompheader.V10, stompheader.V11, stompheader.V12} {
		c := login(t, at, v)
		c.do("SUBSCRIBE", "", "destination:/topic/t", "id:1")
		if err := s.Broker.Send(d, &broker.Message{To: d, Body: []byte("hello"), CorrelationID: "a\x00b", Headers: []broker.Header{
			{Key: "content-length", Value: "2"}, {Key: "content-length:2", Value: ""}, {Key: "content-\nlength", Value: "2"}, {Key: "content-length\x00", Value: "2"},
			{Key: "x", Value: "\x00MESSAGE\n\nforged\x00"}, {Key: "a", Value: "b"},
		}}); err != nil {
			t.Fatal(err)
		}
		if m := c.next("MESSAGE"); string(m.Body) != "hello" || m.Value("a") != "b" || strings.Contains(fmt.Sprint(m.Headers), "\x00") {
			t.Errorf("%v: %q %s", v, m.Headers, m.Body)
		}
		c.do("DISCONNECT", "")
	}
}

// Of a header that comes twice the first one counts, and a time that never comes is never.
func TestHeadersOfAMessage(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1")
	for _, never := range []string{"expiration", "expires"} {
		c.do("SEND", "x", "destination:/queue/q", "content-type:text/plain", "content-type:text/html", never+":9223372036854775807")
		if m := c.next("MESSAGE"); m.Value("content-type") != "text/plain" {
			t.Errorf("%v", m.Headers)
		}
	}
}

// A message that always fails is a dead letter of a topic's subscription too.
func TestDeadLetterOfASubscription(t *testing.T) {
	c := login(t, serve(t, &Server{}, `addressSettings: [{match: "#", redeliveryDelay: 0}]`), stompheader.V12)
	c.do("SUBSCRIBE", "", "destination:/topic/t", "id:1", "ack:client-individual")
	c.do("SEND", "bad", "destination:/topic/t")
	for range 10 {
		c.do("NACK", "", "id:"+c.next("MESSAGE").Value("ack"))
	}
	c.do("SUBSCRIBE", "", "destination:dead-letters", "id:2")
	if m := c.next("MESSAGE"); m.Value("subscription") != "2" || m.Value(broker.OriginalAddress) != "topic:///t" {
		t.Errorf("%v", m.Headers)
	}
}

// An ACK may come late: of what others before it settled, of a subscription that has ended, or where none is needed. It costs nobody his connection.
func TestLateAcks(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	for _, mode := range []string{"auto", "client", "client-individual"} {
		c.do("SUBSCRIBE", "", "destination:/queue/"+mode, "id:1", "ack:"+mode)
		var ids []string
		for range 3 {
			c.do("SEND", "x", "destination:/queue/"+mode)
			ids = append(ids, c.next("MESSAGE").Value("message-id"))
		}
		for _, i := range []int{1, 0, 1} {
			c.do("ACK", "", "id:"+ids[i])
		}
		c.do("UNSUBSCRIBE", "", "id:1")
		c.do("ACK", "", "id:"+ids[2])
		c.do("NACK", "", "id:"+ids[2])
	}
	c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1")
	c.do("SEND", "x", "destination:/queue/q")
	c.write("NACK\nid:" + c.next("MESSAGE").Value("message-id") + "\n\n\x00") // it was settled when it was sent
	c.refused("MALFORMED")
}

func TestATemporaryQueueThatNeverExistedIsRefused(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.write("SEND\ndestination:temp-queue:///unknown\n\nanswer\x00")
	c.refused("NOT_FOUND(temporary)")
}

// A worker that takes one message at a time and goes leaves the others as they were, however many were on their way to it.
func TestWorkersThatComeAndGo(t *testing.T) {
	at := serve(t, &Server{}, "")
	const messages = 30
	sender := login(t, at, stompheader.V12)
	for n := range messages {
		sender.do("SEND", fmt.Sprint(n), "destination:/queue/q")
	}
	for n := range messages {
		c := login(t, at, stompheader.V12)
		c.do("SUBSCRIBE", "", "destination:/queue/q", "id:1", "ack:client-individual")
		m := c.next("MESSAGE")
		if string(m.Body) != fmt.Sprint(n) || (m.Value("redelivered") == "true") != (n > 0) {
			t.Fatalf("%v %s is not %d", m.Headers, m.Body, n)
		}
		c.do("ACK", "", "id:"+m.Value("ack"))
		c.do("DISCONNECT", "")
	}
}

// Who names a temporary queue for answers gets them, whether he subscribes to it before, later or never.
func TestAnswersWithoutASubscription(t *testing.T) {
	at := serve(t, &Server{}, "")
	asker, answerer := login(t, at, stompheader.V12), login(t, at, stompheader.V12)
	answerer.do("SUBSCRIBE", "", "destination:/queue/questions", "id:1")
	ask := func(subscription string) {
		t.Helper()
		asker.do("SEND", "?", "destination:/queue/questions", "reply-to:/temp-queue/answers")
		answerer.do("SEND", "!", "destination:"+answerer.next("MESSAGE").Value("reply-to"))
		if m := asker.next("MESSAGE"); m.Value("subscription") != subscription || m.Value("destination") != "/temp-queue/answers" {
			t.Errorf("%v", m.Headers)
		}
	}
	ask("/temp-queue/answers")
	ask("/temp-queue/answers")
	asker.do("SUBSCRIBE", "", "destination:/temp-queue/answers", "id:mine")
	ask("mine")
}
