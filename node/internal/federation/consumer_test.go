package federation_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestAConsumerTakesOnlyAsManyMessagesAsItHasCreditFor(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(span(0, 10)...)
		c := p.consume(3)
		pass(time.Second)
		accept(c.expect(0, 1, 2))
		pass(35 * time.Second) // longer than the peer keeps a silent consumer
		c.expect()
		p.expectWaiting("q", span(3, 10)...)
		p.expectHeld(0)

		c.Grant(2)
		pass(delay)
		if taken := c.Revoke(5); taken != 2 {
			t.Errorf("revoked a credit of %d", taken)
		}
		pass(time.Second)
		c.expect()
		p.expectHeld(2)
		c.Grant(1) // for what was on its way
		c.expect(3)

		c.Suspend()
		c.Consumer.Grant(5)
		pass(time.Second)
		c.expect()
		c.Resume(c)
		c.Grant(2)
		pass(time.Second)
		c.expect(4, 5)
		p.expectWaiting("q", span(6, 10)...)
	})
}

func TestCreditBeyondOneRequestIsUsedInOrderAndDrained(t *testing.T) {
	const count = 1100 // a request asks for 1,024, and a page has 256
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(span(0, count)...)
		for _, browse := range []bool{true, false} {
			c := must(p.tryConsume(farQueue, broker.ConsumerOptions{Browse: browse}))
			c.Grant(count + 7)
			if unused := c.Drain(); unused != 7 {
				t.Errorf("browse %v: a credit of %d is left", browse, unused)
			}
			accept(c.expect(span(0, count)...))
			c.Close()
		}
		p.expectWaiting("q")
		p.expectHeld(0)
	})
}

func TestOutcomesReachThePeer(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(span(0, 6)...)
		c := p.consume(5)
		pass(time.Second)
		got := c.expect(0, 1, 2, 3, 4)
		got[0].Accept()
		got[1].Explain("not wanted")
		got[1].Reject()
		got[2].Return(true)
		got[3].Seen()
		start := time.Now()
		c.Close()
		expectElapsed(t, start, roundTrip, 2*roundTrip)
		p.expectWaiting("q", 2, 3, 4, 5)
		p.expectWaiting("dead-letters", 1)
		hasReason := func(h broker.Header) bool { return strings.Contains(h.Value, "not wanted") }
		for _, letter := range p.farQueue("dead-letters").Browse() {
			if !slices.ContainsFunc(letter.Headers, hasReason) {
				t.Errorf("the dead letter has the headers %v", letter.Headers)
			}
		}

		c = p.consume(3)
		pass(time.Second)
		for i, d := range c.expect(2, 3, 4) {
			if attempt := []int{2, 2, 1}[i]; d.Attempt != attempt || d.Again != (attempt > 1) {
				t.Errorf("message %s has the attempt %d; redelivered: %v", d.Message.Body, d.Attempt, d.Again)
			}
		}
	})
}

func TestAConsumerIsRefusedAtItsStart(t *testing.T) {
	withPair(t, "addressSettings: [{match: other, autoCreateAddresses: false}]", func(t *testing.T, p *pair) {
		must(p.tryConsume(farQueue, broker.ConsumerOptions{Exclusive: true}))
		for _, x := range []struct {
			from    address.Destination
			options broker.ConsumerOptions
			want    string
		}{
			{farQueue, broker.ConsumerOptions{}, "exclusive"},
			{farQueue, broker.ConsumerOptions{NoLocal: true}, "no-local"},
			{otherQueue, broker.ConsumerOptions{}, "refused by " + farDomain},
			{otherQueue, broker.ConsumerOptions{Browse: true}, "refused by " + farDomain},
		} {
			if _, err := p.tryConsume(x.from, x.options); err == nil || !strings.Contains(err.Error(), x.want) {
				t.Errorf("%v with %+v: got %v", x.from, x.options, err)
			}
		}
		p.disconnect()
		start := time.Now()
		if _, err := p.tryConsume(farQueue, broker.ConsumerOptions{}); !errors.Is(err, broker.ErrAway) {
			t.Errorf("without the peer, got %v", err)
		}
		expectElapsed(t, start, 0, 11*time.Second)
	})
}

func TestAConsumerOutlastsAPeersRestartAndReportsTheLoss(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(0, 1)
		c := p.consume(2)
		pass(delay)
		c.Revoke(1) // so that one message waits here
		pass(time.Second)
		old, revision := c.expect(0), c.ReachedRevision()
		p.far.Close()
		pass(time.Second)
		p.startFar()
		p.fill(2, 3, 4)
		pass(10 * time.Second)
		c.Grant(2)
		pass(time.Second)
		c.expect(2, 3)
		if c.ReachedRevision() == revision {
			t.Error("no loss is reported")
		}
		if err := broker.CommitWait(p.near, accepting(old[0])); !errors.Is(err, broker.ErrSettled) {
			t.Errorf("the commit of a delivery from before the restart got %v", err)
		}
		accept(old)
		pass(time.Second)
		p.expectHeld(2)
	})
}

func TestAConsumerWaitsOutAnOutage(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(0, 1)
		c := p.consume(5)
		pass(time.Second)
		got := c.expect(0, 1)
		p.disconnect()
		got[0].Accept()
		start := time.Now()
		if unused := c.Drain(); unused != 3 {
			t.Errorf("the drain has returned a credit of %d", unused)
		}
		expectElapsed(t, start, 0, 11*time.Second)
		c.Grant(5)
		pass(30 * time.Second)
		p.expectWaiting("q", 0, 1)
		p.reconnect()
		pass(recovery)
		for _, d := range c.expect(0, 1) {
			if !d.Again {
				t.Errorf("message %s is not marked as redelivered", d.Message.Body)
			}
		}
	})
}

// refuseConsumers restarts the peer, whose queue then has an exclusive consumer.
func (p *pair) refuseConsumers() {
	p.far.Close()
	p.startFar()
	must(p.farQueue("q").Consume(&client{t: p.t}, broker.ConsumerOptions{Exclusive: true}))
	pass(recovery)
}

func TestAConsumerEndsIfThePeerRefusesItLater(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		c := p.consume(1)
		p.refuseConsumers()
		if err := c.endedBy(); err == nil || !strings.Contains(err.Error(), "exclusive") {
			t.Errorf("the consumer has ended with %v", err)
		}
		if held := p.near.Budget.UsedBy(budget.Buffers); held != 0 {
			t.Errorf("it holds %d bytes", held)
		}
	})
}

func TestAConsumerThatEndsWhileSuspendedHearsOfItWhenItResumes(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		c := p.consume(0)
		c.Suspend()
		p.refuseConsumers()
		c.Suspend()
		c.Resume(c)
		if err := c.endedBy(); err == nil || !strings.Contains(err.Error(), "exclusive") {
			t.Errorf("the consumer has ended with %v", err)
		}
	})
}

func TestThePeerRequeuesWhatAStoppedNodeHeld(t *testing.T) {
	for name, x := range map[string]struct {
		stop   func(p *pair)
		within time.Duration
	}{
		"leave": {func(p *pair) { p.near.Leave() }, 0},
		"crash": {(*pair).crashNear, 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, "", func(_ *testing.T, p *pair) {
				p.fill(0, 1, 2)
				c := p.consume(2)
				pass(time.Second)
				c.expect(0, 1)
				x.stop(p)
				pass(x.within)
				p.expectWaiting("q", 0, 1, 2)
				pass(10 * time.Second) // the consumer does not start again
				p.expectWaiting("q", 0, 1, 2)
			})
		})
	}
}

func TestCloseAndLeaveWaitASecondForASilentPeer(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(0, 1)
		c := p.consume(2)
		pass(time.Second)
		p.disconnect()
		c.expect(0, 1)[0].Accept()
		start := time.Now()
		c.Close()
		expectElapsed(t, start, time.Second, time.Second)
		p.reconnect()
		pass(recovery)
		p.expectWaiting("q", 1) // the acknowledgement has not been given up

		p.stallAnswers(5 * time.Second)
		start = time.Now()
		p.near.Leave()
		expectElapsed(t, start, time.Second, time.Second)
	})
}

func TestDeliveriesWaitForMemory(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		const count, size, limit = 12, 30 << 10, 256 << 10
		for n := range count {
			testbed.Check(t, p.farBroker().Send(localQueue, padded(numbered(localQueue, n), size)))
		}
		p.near.Budget.SetLimit(limit)
		c := p.consume(count)
		unused := c.Drain() // must not wait for acknowledgements
		pass(2 * time.Second)
		if used := p.near.Budget.Used(); unused == 0 || unused == count || used > limit {
			t.Fatalf("%d deliveries wait, and %d bytes are used", unused, used)
		}
		accept(c.expect(span(0, count-unused)...))
		p.near.Budget.SetLimit(4 * limit)
		c.Grant(unused)
		pass(time.Second)
		c.expect(span(count-unused, count)...)
	})
}

func TestEachSubscriberOfAPatternGetsTheMessagesWithTheirOwnTopics(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		topic := func(name string) address.Destination {
			return address.Destination{Routing: address.Multicast, Host: farDomain, Name: name}
		}
		clients := []*client{
			must(p.tryConsume(topic("news.*"), broker.ConsumerOptions{})),
			must(p.tryConsume(topic("news.*"), broker.ConsumerOptions{})),
		}
		testbed.Check(t, p.near.Send(topic("news.today"), numbered(topic("news.today"), 0)))
		for _, c := range clients {
			c.Grant(1)
			pass(time.Second)
			if got := c.expect(0)[0].Message.To; got != topic("news.today") {
				t.Errorf("the message is from %v", got)
			}
		}
	})
}
