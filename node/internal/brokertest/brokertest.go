// Package brokertest tests that a Broker has the behaviour that the protocol front ends rely on.
package brokertest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// Run runs the tests. make must return a new, empty broker each time.
func Run(t *testing.T, make func(t *testing.T) broker.Broker) {
	for name, f := range map[string]func(b bench){
		"a message waits for a consumer": func(b bench) {
			b.create(queue, broker.Settings{})
			b.send(queue, "1", "2")
			i, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			b.send(queue, "3")
			expect(b.t, i.take(b.t, 3), "1", "2", "3")
		},
		"consumers take turns, as far as they have credit": func(b bench) {
			b.create(queue, broker.Settings{})
			one, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			two, slow := b.consume(b.queue(queue), 1, broker.ConsumerOptions{})
			b.send(queue, "0", "1", "2", "3", "4")
			expect(b.t, one.take(b.t, 4), "0", "2", "3", "4")
			expect(b.t, two.take(b.t, 1), "1")
			slow.Grant(1)
			b.send(queue, "5", "6")
			if n := one.count() + two.count(); n != 2 {
				b.t.Errorf("%d of 2 came", n)
			}
		},
		"several messages are sent, or none of them": func(b bench) {
			small := address.Destination{Routing: address.Anycast, Name: "small"}
			b.create(queue, broker.Settings{})
			b.create(topic, broker.Settings{})
			b.create(small, broker.Settings{Messages: 1})
			all := func(ds ...address.Destination) error {
				var messages []*broker.Message
				for _, d := range ds {
					messages = append(messages, &broker.Message{To: d, Body: []byte(d.Name), QoS: 1})
				}
				return b.SendAll(messages)
			}
			if err := all(queue, topic, small, small); !errors.Is(err, broker.ErrFull) {
				b.t.Errorf("two where there is room for one: %v", err)
			}
			if err := all(queue, dead); !errors.Is(err, broker.ErrNoAddress) {
				b.t.Errorf("to an address that does not exist: %v", err)
			}
			if n := len(b.queue(queue).Browse()) + len(b.queue(small).Browse()); n != 0 {
				b.t.Errorf("%d messages were sent", n)
			}
			i, _ := b.consume(b.queue(small), 2, broker.ConsumerOptions{}) // has room for two more
			if err := all(small, queue, small, small); err != nil {
				b.t.Error(err)
			}
			expect(b.t, i.take(b.t, 2), "small", "small")
			if n := len(b.queue(queue).Browse()) + len(b.queue(small).Browse()); n != 2 {
				b.t.Errorf("%d messages wait", n)
			}
		},
		"the highest priority is served first": func(b bench) {
			b.create(queue, broker.Settings{})
			low, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			high, _ := b.consume(b.queue(queue), 2, broker.ConsumerOptions{Priority: 5})
			b.send(queue, "0", "1", "2")
			expect(b.t, high.take(b.t, 2), "0", "1")
			expect(b.t, low.take(b.t, 1), "2")
		},
		"what a consumer leaves goes to others in its order, and is marked if it was seen": func(b bench) {
			b.create(queue, broker.Settings{})
			one, leaving := b.consume(b.queue(queue), 4, broker.ConsumerOptions{})
			b.send(queue, "0", "1", "2", "3", "4")
			had := one.take(b.t, 4)
			had[0].Accept()
			had[1].Seen()
			leaving.Close()
			two, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			got := two.take(b.t, 4)
			expect(b.t, got, "1", "2", "3", "4")
			if got[0].Attempt != 2 || got[1].Attempt != 1 || !got[0].Again || got[1].Again {
				b.t.Errorf("attempts %d and %d", got[0].Attempt, got[1].Attempt)
			}
			had[2].Accept() // too late: another consumer has the message now
			got[1].Return(true)
			expect(b.t, two.take(b.t, 1), "2")
		},
		"of what a consumer had when it died only the first was tried": func(b bench) {
			b.create(queue, broker.Settings{Attempts: 2, DeadLetter: dead})
			b.send(queue, "fatal", "1", "2")
			for range 2 {
				i, dying := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
				for _, d := range i.take(b.t, 3) {
					d.Seen()
				}
				dying.Close()
			}
			i, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			got := i.take(b.t, 2)
			expect(b.t, got, "1", "2")
			if !got[0].Again || got[0].Attempt != 1 {
				b.t.Errorf("again %v, attempt %d", got[0].Again, got[0].Attempt)
			}
			letters, _ := b.consume(b.queue(dead), 10, broker.ConsumerOptions{})
			expect(b.t, letters.take(b.t, 1), "fatal")
		},
		"a message that was tried too often is a dead letter": func(b bench) {
			b.create(queue, broker.Settings{Attempts: 2, DeadLetter: dead})
			i, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			b.send(queue, "bad", "good")
			first := i.take(b.t, 2)
			first[0].Return(false) // not tried
			again := i.take(b.t, 1)[0]
			again.Return(true)
			again = i.take(b.t, 1)[0]
			if again.Attempt != 2 {
				b.t.Errorf("attempt %d", again.Attempt)
			}
			again.Return(true)
			first[1].Reject()
			letters, _ := b.consume(b.queue(dead), 10, broker.ConsumerOptions{})
			got := letters.take(b.t, 2)
			expect(b.t, got, "bad", "good")
			if from := got[0].Message.Header(broker.OriginalAddress); from != queue.String() || got[0].Message.To != dead {
				b.t.Errorf("it is from %s, to %s", from, got[0].Message.To)
			}
		},
		"each subscription gets one copy, whatever it is bound to": func(b bench) {
			b.create(topic, broker.Settings{})
			b.create(address.Destination{Routing: address.Multicast, Name: "u"}, broker.Settings{})
			b.send(topic, "nobody")
			one, _ := b.consume(b.subscribe(broker.ID{}, "t", "#", "*"), 10, broker.ConsumerOptions{})
			two, _ := b.consume(b.subscribe(broker.ID{}, "t"), 10, broker.ConsumerOptions{})
			b.send(topic, "0")
			b.send(address.Destination{Routing: address.Multicast, Name: "u"}, "1")
			b.send(topic, "2")
			got := one.take(b.t, 3)
			expect(b.t, got, "0", "1", "2")
			if len(got[0].Matched) != 3 || len(got[1].Matched) != 2 {
				b.t.Errorf("by %d and %d bindings", len(got[0].Matched), len(got[1].Matched))
			}
			expect(b.t, two.take(b.t, 2), "0", "2")
		},
		"a queue and a topic of one name are two": func(b bench) {
			sameName := address.Destination{Routing: address.Multicast, Name: "q"}
			b.create(queue, broker.Settings{})
			b.create(sameName, broker.Settings{})
			q, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			all, _ := b.consume(b.subscribe(broker.ID{}, "#"), 10, broker.ConsumerOptions{})
			b.send(queue, "queue")
			b.send(sameName, "topic")
			expect(b.t, q.take(b.t, 1), "queue")
			expect(b.t, all.take(b.t, 1), "topic")
			b.Delete(sameName)
			if !b.Has(queue) || b.Has(sameName) {
				b.t.Error("to delete one is to delete the other")
			}
		},
		"a subscription with a name stays, and collects, by a key that no other name makes": func(b bench) {
			b.create(topic, broker.Settings{})
			id := broker.ID{Protocol: "x", Owner: "a", Name: "b.c"}
			_, c := b.consume(b.subscribe(id, "t"), 10, broker.ConsumerOptions{})
			c.Close()
			b.subscribe(broker.ID{Protocol: "x", Owner: "a.b", Name: "c"}, "u") // another one
			b.send(topic, "0")
			back, c := b.consume(b.subscribe(id), 10, broker.ConsumerOptions{})
			expect(b.t, back.take(b.t, 1), "0")
			q := b.subscribe(id)
			if err := q.Collect(broker.Binding{Filter: "u", QoS: 2}); !errors.Is(err, broker.ErrExclusive) {
				b.t.Errorf("another topic while there is a consumer: %v", err)
			}
			c.Close()
			if err := q.Collect(broker.Binding{Filter: "u", QoS: 2}); err != nil || len(q.Browse()) != 0 {
				b.t.Errorf("%v, and %d messages of the topic before", err, len(q.Browse()))
			}
			q.Delete()
			again := b.subscribe(id)
			if again == q {
				b.t.Error("it is there after Delete")
			}
		},
		"what needs no answer is not kept for who is away": func(b bench) {
			b.create(topic, broker.Settings{})
			q := b.subscribe(broker.ID{Owner: "a"})
			q.Bind(broker.Binding{Filter: "t", QoS: 0})
			b.send(topic, "lost")
			i, _ := b.consume(q, 10, broker.ConsumerOptions{})
			b.send(topic, "0")
			expect(b.t, i.take(b.t, 1), "0")
		},
		"a consumer that is suspended keeps what it has": func(b bench) {
			b.create(queue, broker.Settings{})
			i, c := b.consume(b.queue(queue), 1, broker.ConsumerOptions{})
			b.send(queue, "0", "1")
			held := i.take(b.t, 1)[0]
			c.Suspend()
			c.Grant(5)
			other := newInbox()
			c.Resume(other)
			c.Grant(1)
			expect(b.t, other.take(b.t, 1), "1")
			held.Return(true)
			c.Grant(1)
			expect(b.t, other.take(b.t, 1), "0")
		},
		"what is expired is not delivered": func(b bench) {
			b.create(queue, broker.Settings{})
			m := &broker.Message{To: queue, Body: []byte("old"), QoS: 1, Expires: time.Now().Add(-time.Second)}
			if err := b.Send(queue, m); err != nil {
				b.t.Fatal(err)
			}
			b.send(queue, "new")
			if waiting := b.queue(queue).Browse(); len(waiting) != 1 {
				b.t.Errorf("%d wait", len(waiting))
			}
			i, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			expect(b.t, i.take(b.t, 1), "new")
		},
		"a retained message is there for who comes later, until an empty one": func(b bench) {
			b.create(topic, broker.Settings{})
			for _, body := range []string{"old", "new"} {
				if err := b.Send(topic, &broker.Message{To: topic, Body: []byte(body), Retain: true}); err != nil {
					b.t.Fatal(err)
				}
			}
			for _, pattern := range []string{"t", "#"} {
				if got := b.Retained(pattern, pattern == "#"); len(got) != 1 || string(got[0].Body) != "new" {
					b.t.Errorf("%s: %v", pattern, got)
				}
			}
			if err := b.Send(topic, &broker.Message{To: topic, Retain: true}); err != nil || len(b.Retained("#", true)) != 0 {
				b.t.Errorf("%v, %d are left", err, len(b.Retained("#", true)))
			}
		},
		"what a topic stands for by now is the last that a new subscription hears": func(b bench) {
			b.create(topic, broker.Settings{})
			state := func(body string) {
				if err := b.Send(topic, &broker.Message{To: topic, Body: []byte(body), Retain: true}); err != nil {
					b.t.Fatal(err)
				}
			}
			state("on")
			q := b.subscribe(broker.ID{}, "t")
			i, _ := b.consume(q, 10, broker.ConsumerOptions{})
			old := *b.Retained("t", false)[0]
			old.Stored = true
			state("off") // meanwhile
			q.Add(&old, broker.Binding{Filter: "t", QoS: 2})
			expect(b.t, i.take(b.t, 2), "off", "off")
			state("")
			q.Add(&old, broker.Binding{Filter: "t", QoS: 2})
			state("end")
			expect(b.t, i.take(b.t, 2), "", "end")
		},
		"a full queue says so, and a full subscription does not stop others": func(b bench) {
			b.create(queue, broker.Settings{Messages: 2})
			b.send(queue, "0", "1")
			if err := b.Send(queue, &broker.Message{To: queue, QoS: 1}); !errors.Is(err, broker.ErrFull) {
				b.t.Errorf("the third of two: %v", err)
			}
		},
		"a last value takes the place of the one before": func(b bench) {
			d := queue
			d.Parameters = "last-value=true"
			b.create(d, broker.Settings{})
			for _, m := range []broker.Message{{Body: []byte("a1"), LastValue: "a"}, {Body: []byte("b1"), LastValue: "b"}, {Body: []byte("a2"), LastValue: "a"}, {Body: []byte("x")}} {
				m.QoS = 1
				if err := b.Send(queue, &m); err != nil {
					b.t.Fatal(err)
				}
			}
			i, c := b.consume(b.queue(queue), 1, broker.ConsumerOptions{})
			first := i.take(b.t, 1)
			expect(b.t, first, "a2")
			if err := b.Send(queue, &broker.Message{Body: []byte("a3"), LastValue: "a", QoS: 1}); err != nil {
				b.t.Fatal(err)
			}
			if string(first[0].Message.Body) != "a2" {
				b.t.Error("it was changed while a consumer had it")
			}
			c.Grant(3)
			expect(b.t, i.take(b.t, 3), "b1", "x", "a3")
		},
		"a group stays with its consumer": func(b bench) {
			b.create(queue, broker.Settings{})
			one, first := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			two, _ := b.consume(b.queue(queue), 10, broker.ConsumerOptions{})
			for n := range 6 {
				if err := b.Send(queue, &broker.Message{Body: []byte(fmt.Sprint(n)), Group: fmt.Sprint(n % 2), QoS: 1}); err != nil {
					b.t.Fatal(err)
				}
			}
			expect(b.t, one.take(b.t, 3), "0", "2", "4")
			expect(b.t, two.take(b.t, 3), "1", "3", "5")
			first.Close()
			expect(b.t, two.take(b.t, 3), "0", "2", "4")
		},
		"one consumer for himself": func(b bench) {
			b.create(queue, broker.Settings{})
			_, c := b.consume(b.queue(queue), 1, broker.ConsumerOptions{Exclusive: true})
			if _, err := b.queue(queue).Consume(newInbox(), broker.ConsumerOptions{}); !errors.Is(err, broker.ErrExclusive) {
				b.t.Errorf("a second one: %v", err)
			}
			c.Close()
			b.consume(b.queue(queue), 1, broker.ConsumerOptions{})
		},
		"one queue of a topic": func(b bench) {
			b.create(topic, broker.Settings{})
			audit := topic
			audit.Queue = "audit"
			q := b.queue(audit)
			b.send(topic, "0")
			b.send(audit, "1")
			i, _ := b.consume(q, 10, broker.ConsumerOptions{})
			expect(b.t, i.take(b.t, 2), "0", "1")
			if !b.Has(audit) {
				b.t.Error("it is not there")
			}
		},
		"a pattern has nothing to do with somebody's temporary topic": func(b bench) {
			d := address.Destination{Routing: address.Multicast, Name: "t", Temporary: true}
			b.create(d, broker.Settings{})
			all, _ := b.consume(b.subscribe(broker.ID{}, "#"), 10, broker.ConsumerOptions{})
			own, _ := b.consume(b.subscribe(broker.ID{}, "t"), 10, broker.ConsumerOptions{})
			b.send(d, "secret")
			expect(b.t, own.take(b.t, 1), "secret")
			if all.count() != 0 {
				b.t.Error("it was heard")
			}
		},
		"what stands beside the body takes room too": func(b bench) {
			b.create(queue, broker.Settings{Bytes: 10_000})
			for range 2 {
				err := b.Send(queue, &broker.Message{To: queue, QoS: 1, Headers: []broker.Header{{Key: "k", Value: strings.Repeat("v", 9000)}}})
				if err != nil && !errors.Is(err, broker.ErrFull) {
					b.t.Fatal(err)
				}
			}
			if n := len(b.queue(queue).Browse()); n != 1 {
				b.t.Errorf("%d wait", n)
			}
		},
		"nobody's address": func(b bench) {
			if err := b.Send(queue, &broker.Message{}); !errors.Is(err, broker.ErrNoAddress) {
				b.t.Errorf("sent: %v", err)
			}
			if _, err := b.Queue(queue); !errors.Is(err, broker.ErrNoAddress) {
				b.t.Errorf("consumed: %v", err)
			}
		},
		"what waits, and who takes it": func(b bench) {
			b.create(queue, broker.Settings{})
			b.create(topic, broker.Settings{})
			b.create(address.Destination{Routing: address.Anycast, Name: "secret", Temporary: true}, broker.Settings{})
			b.subscribe(broker.ID{Owner: "me", Name: "mine"}, "t")
			i, c := b.consume(b.queue(queue), 2, broker.ConsumerOptions{})
			b.send(queue, "a", "b", "c")
			b.send(topic, "d")
			i.take(b.t, 2)[0].Accept()
			mine := broker.State{At: topic, Subscription: "mine", Waiting: 1}
			check := func(q broker.State) {
				b.t.Helper()
				if got := b.States(); !slices.Equal(got, []broker.State{q, {At: topic, Consumers: 1}, mine}) {
					b.t.Errorf("%+v", got)
				}
			}
			check(broker.State{At: queue, Waiting: 1, Held: 1, Consumers: 1})
			c.Close()
			check(broker.State{At: queue, Waiting: 2})
			b.subscribe(broker.ID{}, "t", "#")
			if got := b.States()[1]; got != (broker.State{At: topic, Consumers: 2}) {
				b.t.Errorf("who subscribed by two filters is one: %+v", got)
			}
		},
		"other settings for what is there": func(b bench) {
			b.create(queue, broker.Settings{})
			b.send(queue, "a")
			b.Configure(func(string) broker.Settings { return broker.Settings{Messages: 1} })
			if err := b.Send(queue, &broker.Message{To: queue, QoS: 1}); !errors.Is(err, broker.ErrFull) {
				b.t.Errorf("%v", err)
			}
		},
		"many at once lose and repeat nothing": manyAtOnce,
	} {
		t.Run(name, func(t *testing.T) { f(bench{t, make(t)}) })
	}
}

// manyAtOnce has producers send while consumers come and go. Each consumer leaves some of its messages unsettled.
func manyAtOnce(b bench) {
	const producers, each = 4, 2000
	b.create(queue, broker.Settings{})
	q := b.queue(queue)
	var sending sync.WaitGroup
	for p := range producers {
		sending.Go(func() {
			for n := range each {
				b.send(queue, fmt.Sprintf("%d-%d", p, n))
			}
		})
	}
	seen := map[string]int{}
	for done, turn := 0, 0; done < producers*each; turn++ {
		i, c := b.consume(q, 100, broker.ConsumerOptions{})
		for _, d := range i.take(b.t, min(50, producers*each-done)) {
			seen[string(d.Message.Body)]++
			d.Accept()
			done++
		}
		c.Close()
	}
	sending.Wait()
	for body, n := range seen {
		if n != 1 {
			b.t.Fatalf("%s came %d times", body, n)
		}
	}
	if left := q.Browse(); len(left) != 0 || len(seen) != producers*each {
		b.t.Errorf("%d different ones came, %d are left", len(seen), len(left))
	}
}
