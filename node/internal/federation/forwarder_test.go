package federation_test

import (
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/backpressure"
)

func TestSendsArePipelinedAndKeepTheirOrder(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		start := time.Now()
		p.expectConfirmed(p.forwardAll(farQueue, span(0, 50)...)...)
		expectElapsed(t, start, roundTrip, 15*roundTrip) // with the connection and the session

		var results []chan error
		for _, n := range span(50, 60) { // more than the window
			results = append(results, p.forward(padded(numbered(farQueue, n), 256<<10)))
		}
		p.expectConfirmed(results...)
		p.expectWaiting("q", span(0, 60)...)
	})
}

func TestAMessageKeepsItsPropertiesThereAndBack(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		sent := numbered(farQueue, 1)
		sent.Headers = []broker.Header{{Key: "colour", Value: "red"}}
		sent.ContentType, sent.CorrelationID, sent.Group, sent.ID, sent.Type = "text/plain", "c", "g", "id", "type"
		sent.ReplyTo, sent.User = "queue:///answers", "alice"
		sent.DeliverAt, sent.Expires = time.Now().Add(5*time.Second).UnixMilli(), time.Now().Add(time.Hour)
		testbed.Check(t, p.near.Send(farQueue, sent))
		local := numbered(localQueue, 2)
		local.ReplyTo, local.User = "queue:///answers", "bob"
		testbed.Check(t, p.farBroker().Send(localQueue, local))

		c := p.consume(2)
		pass(time.Second)
		if got := c.expect(2)[0].Message; got.ReplyTo != "queue://"+farDomain+"/answers" || got.User != "" {
			t.Errorf("the peer's message has the reply address %q and the user %q", got.ReplyTo, got.User)
		}
		pass(5 * time.Second)
		got := c.expect(1)[0].Message
		properties := func(m *broker.Message) []any {
			return []any{m.To, m.Headers, m.ContentType, m.CorrelationID, m.Group, m.ID, m.Type}
		}
		if !reflect.DeepEqual(properties(got), properties(sent)) || got.Expires.Sub(sent.Expires).Abs() > time.Second {
			t.Errorf("got %+v, want %+v", got, sent)
		}
		if got.ReplyTo != "queue://"+nearDomain+"/answers" || got.User != "" {
			t.Errorf("our message has the reply address %q and the user %q", got.ReplyTo, got.User)
		}
	})
}

func TestARefusalHasThePeersReasonAndStopsNoLaterSend(t *testing.T) {
	withPair(t, "addressSettings: [{match: q, maxMessages: 1}]", func(t *testing.T, p *pair) {
		results, later := p.forwardAll(farQueue, 0, 1), p.forward(numbered(otherQueue, 2))
		p.expectConfirmed(results[0], later)
		err := <-results[1]
		if !errors.Is(err, backpressure.ErrPeerBusy) || errors.Is(err, broker.ErrAway) ||
			!strings.Contains(err.Error(), "refused by "+farDomain) || !strings.Contains(err.Error(), "maxMessages") {
			t.Errorf("got %v", err)
		}
		p.expectWaiting("q", 0)
		p.expectWaiting("other", 2)
	})
}

func TestAHostThatIsNoPeerIsRefused(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		unknown := queueAt("unknown.localhost", "q")
		_, consuming := p.near.Queue(unknown)
		for _, err := range []error{consuming, p.near.Send(unknown, numbered(unknown, 0))} {
			if !errors.Is(err, broker.ErrAway) || errors.Is(err, broker.ErrDoubt) {
				t.Errorf("got %v", err)
			}
		}
	})
}

func TestASendWithoutAnAnswerFailsAfterTenSecondsAndSaysIfItMayHaveArrived(t *testing.T) {
	for name, x := range map[string]struct {
		fault   func(p *pair)
		arrived []int
	}{
		"unreachable": {(*pair).disconnect, nil},
		"silent": {func(p *pair) {
			p.warmUp()
			p.stallAnswers(20 * time.Second)
		}, []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, "", func(t *testing.T, p *pair) {
				x.fault(p)
				start := time.Now()
				for _, result := range p.forwardAll(farQueue, 0, 1, 2) {
					err := <-result
					if !errors.Is(err, broker.ErrAway) || errors.Is(err, broker.ErrDoubt) != (x.arrived != nil) {
						t.Errorf("got %v", err)
					}
					expectElapsed(t, start, 9*time.Second, 11*time.Second)
				}
				p.reconnect()
				pass(recovery)
				p.expectConfirmed(p.forward(numbered(farQueue, 3)))
				p.expectWaiting("q", append(x.arrived, 3)...)
			})
		})
	}
}

func TestSendsOnASlowLinkDoNotFailWhileTheyMakeProgress(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.shape(testbed.Shape{Rate: 8 << 10, Delay: delay})
		start := time.Now()
		large := p.forward(padded(numbered(farQueue, 0), 120<<10))
		p.expectConfirmed(append(p.forwardAll(farQueue, 1, 2), large)...)
		expectElapsed(t, start, 15*time.Second, 20*time.Second)
		p.expectWaiting("q", 0, 1, 2)
	})
}

func TestSendsWaitForAPeerThatRestartsAndKeepTheirOrder(t *testing.T) {
	withPair(t, "", func(_ *testing.T, p *pair) {
		p.warmUp()
		p.far.Close()
		var results []chan error
		for n := range 20 { // more than the window
			results = append(results, p.forward(padded(numbered(farQueue, n), 128<<10)))
		}
		pass(time.Second)
		p.startFar()
		for _, n := range span(20, 60) { // these meet the repeats
			results = append(results, p.forward(numbered(farQueue, n)))
			pass(100 * time.Millisecond)
		}
		p.expectConfirmed(results...)
		p.expectWaiting("q", span(0, 60)...)
	})
}

// A callback that blocks keeps the forwarder from seeing that an earlier send has failed.
func TestNoSendOvertakesOneThatThePeersRestartHasLost(t *testing.T) {
	withPair(t, "", func(_ *testing.T, p *pair) {
		p.warmUp()
		proceed := make(chan struct{})
		p.near.Commit(broker.Batch{Sends: []*broker.Message{numbered(otherQueue, 0)}}, func(error) { <-proceed })
		pass(time.Second)
		lost := p.forward(numbered(farQueue, 1))
		pass(delay / 2)
		p.disconnect() // before the answer
		pass(roundTrip)
		p.far.Close()
		p.startFar()
		p.reconnect()
		pass(3 * time.Second)
		later := p.forward(numbered(farQueue, 2))
		pass(time.Second)
		close(proceed)
		p.expectConfirmed(lost, later)
		p.expectWaiting("q", 1, 2)
	})
}

func TestSendersBlockWhileTheBacklogIsFull(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		const backlog, size, count = 256 << 10, 30 << 10, 20
		p.near.Budget.SetLimit(16 * backlog)
		p.warmUp()
		p.stallAnswers(5 * time.Second)
		var taken atomic.Int64
		results := make(chan chan error, count)
		go func() {
			defer close(results)
			for n := range count {
				results <- p.forward(padded(numbered(farQueue, n), size))
				taken.Add(1)
			}
		}()
		pass(4 * time.Second)
		held := p.near.Budget.UsedBy(budget.Buffers)
		if taken.Load() != backlog/size || held < 2*backlog || held > 2*(backlog+size) {
			t.Errorf("%d messages are taken, and hold %d bytes", taken.Load(), held)
		}
		for result := range results {
			p.expectConfirmed(result)
		}
		p.expectWaiting("q", span(0, count)...)
	})
}

func TestWithoutMemoryASendAndAConsumerAreRefused(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.near.Budget.SetLimit(1)
		_, consuming := p.tryConsume(farQueue, broker.ConsumerOptions{})
		_, browsing := p.tryConsume(farQueue, broker.ConsumerOptions{Browse: true})
		for _, err := range []error{consuming, browsing, p.near.Send(farQueue, numbered(farQueue, 0))} {
			if !errors.Is(err, budget.ErrExceeded) {
				t.Errorf("got %v", err)
			}
		}
	})
}
