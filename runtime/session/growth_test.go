package session

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

const bulkSize = 50_000

// A bulkPair keeps the send queues of side 0 full.
type bulkPair struct {
	*pair
	posted uint64
}

func newBulkPair(t *testing.T, roundTrip uint64, megabytesPerSecond float64) *bulkPair {
	p := newPair(t)
	p.delay[relayStub], p.rate = roundTrip/2, megabytesPerSecond*1000
	return &bulkPair{pair: p}
}

// send returns the share of the link's rate that arrived in so many ms.
func (p *bulkPair) send(ms uint64, lanes ...string) float64 {
	before, s := len(p.got[1]), p.sides[0]
	m := Message{From: address.MustParse("hyperty://d/x"), To: address.MustParse("hyperty://d/y"), Size: bulkSize}
	for end := p.now + ms; p.now < end; p.until(p.now + 10) {
		s.Advance(p.now)
		for _, lane := range lanes {
			for full := false; !full; {
				p.posted++
				m.Msg, m.Deadline = p.posted, p.now+600_000
				full = s.Post(p.urls[1], Key{Set: Relay, Lane: lane}, relayStub, m) != ""
			}
		}
		p.run(0)
	}
	return float64((len(p.got[1])-before)*bulkSize) / (p.rate * float64(ms))
}

func (p *bulkPair) lane(side int, name string) *Session {
	return p.sides[side].admission.session(p.sides[side].peers.byURL[p.urls[1-side]], Key{Set: Relay, Lane: name})
}

func TestWindowsFollowTheLink(t *testing.T) {
	for _, c := range []struct {
		roundTrip uint64
		rate      float64
		window    int // at most
	}{{2, 50, 1 << 20}, {100, 1, 1 << 20}, {20, 100, 8 << 20}, {100, 100, 16 << 20}, {300, 10, 10 << 20}} {
		t.Run(fmt.Sprintf("%d ms, %v MB/s", c.roundTrip, c.rate), func(t *testing.T) {
			p := newBulkPair(t, c.roundTrip, c.rate)
			p.send(100+12*c.roundTrip, "")
			s := p.lane(0, "")
			s.tx.resent = 0 // first contact repeats a frame
			share := p.send(2500, "")
			if window := s.out.sendWindow(&p.sides[0].env); share < 0.95 || window > c.window || s.tx.resent > 0 {
				t.Errorf("%.2f of the link with a window of %d; %d resent", share, window, s.tx.resent)
			}
		})
	}
}

// The first acknowledgement confirms several frames at once, after a silence that is only the link's delay.
func TestABurstAtTheStartFillsALongLink(t *testing.T) {
	for _, roundTrip := range []uint64{60, 100, 110, 150, 300, 600} {
		for _, rate := range []float64{20, 40} {
			p := newBulkPair(t, roundTrip, rate*100/float64(roundTrip))
			limited := p.rate
			p.rate = 0 // the first frames fit into the link's burst
			p.send(10, "")
			p.rate = limited
			p.until(roundTrip/2 + 15)
			p.mail = p.mail[len(p.mail)-1:] // a host reads the frames together, and acknowledges them once
			p.send(100+14*roundTrip, "")
			if share := p.send(1000+roundTrip, ""); share < 0.9 {
				t.Errorf("%d ms, %.1f MB/s: %.2f of the link", roundTrip, limited/1000, share)
			}
		}
	}
}

func TestRepairDelayIsNotTakenForAQueue(t *testing.T) {
	p := newBulkPair(t, 100, 25)
	p.send(500, "")
	p.delay[relayStub] += 60
	p.send(3000, "")
	if share := p.send(12_000, ""); share < 0.95 {
		t.Errorf("%.2f of the link", share)
	}
}

func TestEitherSideLimitsTheWindows(t *testing.T) {
	const budget = 4 << 20
	for side := range 2 {
		for _, limit := range []func(*Numbers){
			func(n *Numbers) { n.RuntimeWindow = budget },
			func(n *Numbers) { n.PeerWindow = n.Window + budget },
		} {
			p := newBulkPair(t, 100, 100)
			limit(&p.sides[side].numbers)
			expect := func(lane string, want int) {
				t.Helper()
				if got := p.lane(0, lane).out.sendWindow(&p.sides[0].env) - 1<<20; got != want {
					t.Errorf("limit on side %d: lane %s grew by %d, want %d", side, lane, got, want)
				}
			}
			p.send(2000, "a")
			expect("a", budget)
			p.send(3500, "a", "b")
			expect("a", budget/2)
			expect("b", budget/2)
			p.until(p.now + 2*growthIdle)
			p.send(2000, "b")
			expect("a", 0)
			expect("b", budget)
		}
	}
}

func TestAStalledListenerKeepsItsShareOfTheBudget(t *testing.T) {
	p := newBulkPair(t, 100, 100)
	p.send(2000, "a")
	p.arrive = func(*Table, *Arrived) {}
	p.send(2*growthIdle, "a")
	p.arrive = nil
	p.send(2000, "b")
	receiver := p.sides[1]
	held, offered := p.lane(1, "a").in.pendingCost, p.lane(1, "b").in.growth.extra
	if held < 8<<20 || held+offered > receiver.numbers.PeerWindow+bulkSize {
		t.Errorf("one lane holds %d, and the other grew by %d", held, offered)
	}
}

func TestAGrownWindowSurvivesAnOutage(t *testing.T) {
	p := newBulkPair(t, 100, 50)
	p.send(2000, "")
	p.dead[relayStub] = true
	p.send(300, "")
	p.dead[relayStub] = false
	p.send(3000, "")
	if share := p.send(1000, ""); share < 0.95 {
		t.Errorf("%.2f of the link", share)
	}
	if p.until(p.now + 5000); len(p.got[1]) != len(p.settled[0]) || !p.lane(0, "").idle() {
		t.Errorf("%d arrived and %d settled", len(p.got[1]), len(p.settled[0]))
	}
}

func TestGrownWindowsAreInTheSnapshot(t *testing.T) {
	p := newBulkPair(t, 100, 50)
	p.send(2000, "")
	for side, d := range []direction{sending, receiving} {
		want := *p.sides[side].windows[d].growthOf(p.lane(side, ""))
		p.restart(side, p.save(side))
		if pool := &p.sides[side].windows[d]; len(pool.sessions) != 1 || *pool.growthOf(pool.sessions[0]) != want {
			t.Errorf("side %d lost its growth of %d bytes", side, want.extra)
		}
	}
}
