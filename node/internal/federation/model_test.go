package federation_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/broker"
)

const (
	modelSeeds = 3
	modelSteps = 100
)

// A model is a pair whose link fails as its seed says.
type model struct {
	*pair
	*rand.Rand
	seed uint64
	seen map[string]int // how often each kind of event has occurred
}

// playSeeds plays each seed, and checks that the named events have occurred in some.
func playSeeds(t *testing.T, farConfig string, play func(m *model), events ...string) {
	t.Parallel()
	seen := map[string]int{}
	for seed := range tier.EachSeed(modelSeeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			runPair(t, farConfig, func(_ *testing.T, p *pair) {
				m := &model{pair: p, Rand: rand.New(rand.NewPCG(seed, 0)), seed: seed, seen: seen}
				p.shape(testbed.Shape{Delay: m.milliseconds(1, 10, 100)})
				p.warmUp()
				play(m)
				seen["reconnect"] += p.there.Connections() - len(p.budgets)
			})
		})
	}
	for _, event := range append(events, "reconnect") {
		if seen[event] <= 0 && !tier.Narrowed(modelSeeds) {
			t.Errorf("no seed had a %s: %v", event, seen)
		}
	}
}

func (m *model) milliseconds(values ...time.Duration) time.Duration {
	return values[m.IntN(len(values))] * time.Millisecond
}

func (m *model) wait() { pass(m.milliseconds(0, 1, 5, 10, 50, 200, 1000)) }

// failLink breaks the link, and calls meanwhile.
func (m *model) failLink(meanwhile func()) {
	length := m.milliseconds(300, 3000, 12_000, 35_000)
	switch m.IntN(4) {
	case 0:
		m.routers()[m.IntN(2)].CutAny()
		length = 0
	case 1:
		m.stallAnswers(length)
	case 2:
		m.there.Up.Stall(length)
	case 3:
		m.disconnect()
	}
	meanwhile()
	pass(length)
	m.reconnect()
}

func TestConfirmedSendsArriveOnceAndInOrderAndFailedOnesSayIfTheyMay(t *testing.T) {
	play := func(m *model) {
		if m.seed%2 == 1 {
			m.makeDurable()
		}
		var results []chan error
		crashed := map[int]bool{} // the sends whose sender would have died before it heard the result
		var runs [][]int          // what each run of the peer has taken
		send := func() {
			for range 1 + m.IntN(3) {
				results = append(results, m.forward(padded(numbered(farQueue, len(results)), m.IntN(2)*m.IntN(9000))))
			}
		}
		for range modelSteps {
			switch n := m.IntN(100); {
			case n < 45:
				send()
			case n < 52:
				m.failLink(send)
			case n < 55:
				queue := m.farQueue("q")
				m.far.Close()
				runs = append(runs, numbersOf(queue.Browse()))
				send()
				m.wait()
				m.startFar()
				m.seen["restart of the peer"]++
			case n < 58:
				pass(0)
				for n, result := range results {
					crashed[n] = crashed[n] || len(result) == 0
				}
				m.crashNear()
				m.startNear()
			default:
				m.wait()
			}
		}
		pass(recovery)
		send()
		m.expectConfirmed(results[len(results)-1])
		results = results[:len(results)-1]
		m.judgeSends(results, crashed, append(runs, numbersOf(m.farQueue("q").Browse())))
	}
	playSeeds(t, "", play, "confirmed send", "send in doubt", "failed send", "resumed send", "restart of the peer")
}

// judgeSends compares the results with what the peer has taken. The peer stores nothing, so after its restart it may
// take again what it could not confirm.
func (m *model) judgeSends(results []chan error, crashed map[int]bool, runs [][]int) {
	arrived := slices.Concat(runs...)
	for _, run := range runs {
		if !slices.IsSorted(run) || len(slices.Compact(slices.Clone(run))) != len(run) {
			m.t.Errorf("the peer has taken %v", run)
		}
	}
	for n, result := range results {
		switch err, has := <-result, slices.Contains(arrived, n); {
		case crashed[n] && m.log != nil:
			m.seen["resumed send"]++
			if !has {
				m.t.Errorf("the stored message %d is lost", n)
			}
		case err == nil:
			m.seen["confirmed send"]++
			if !has {
				m.t.Errorf("the confirmed message %d is lost", n)
			}
		case errors.Is(err, broker.ErrDoubt):
			m.seen["send in doubt"]++
		default:
			m.seen["failed send"]++
			if has {
				m.t.Errorf("message %d has arrived, though its send got: %v", n, err)
			}
		}
	}
	if m.log != nil {
		m.expectStored(0)
	}
}

func TestThePeerKeepsEachMessageUntilAClientAcceptsIt(t *testing.T) {
	play := func(m *model) {
		c, filled := m.consume(0), 0
		var held []*broker.Delivery
		accepted := map[int]bool{}
		settle := func() {
			held = append(held, c.take()...)
			for range m.IntN(len(held) + 1) {
				i := m.IntN(len(held))
				if d, n := held[i], numberOf(held[i].Message); m.IntN(4) == 0 {
					d.Return(m.IntN(2) == 0)
				} else {
					if accepted[n] {
						m.seen["duplicate"]++
					}
					accepted[n] = true
					d.Accept()
				}
				held = slices.Delete(held, i, i+1)
			}
		}
		replace := func() {
			pass(recovery)
			c, held = m.consume(3), nil
		}
		for range modelSteps {
			switch n := m.IntN(100); {
			case n < 15:
				m.fill(span(filled, filled+4)...)
				filled += 4
			case n < 30:
				c.Grant(1 + m.IntN(8))
			case n < 35:
				c.Revoke(m.IntN(8))
			case n < 40:
				c.Drain()
			case n < 60:
				settle()
			case n < 66:
				m.failLink(settle)
			case n < 68:
				c.Close()
				replace()
			case n < 69:
				m.crashNear()
				m.startNear()
				replace()
			default:
				m.wait()
			}
			if err := c.endedBy(); err != nil {
				m.t.Fatalf("the consumer has ended: %v", err)
			}
		}
		c.Grant(4 * filled)
		pass(recovery + 30*time.Second) // until the peer has given up any earlier consumer
		for _, d := range append(held, c.take()...) {
			accepted[numberOf(d.Message)] = true
			d.Accept()
		}
		pass(time.Second)
		m.expectWaiting("q")
		m.expectHeld(0)
		if len(accepted) != filled {
			m.t.Errorf("%d of %d messages were accepted", len(accepted), filled)
		}
	}
	playSeeds(t, "addressSettings: [{match: q, maxDeliveryAttempts: 1000, deadLetter: discard}]", play, "duplicate")
}
