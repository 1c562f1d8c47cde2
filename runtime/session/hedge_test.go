package session

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/frame"
)

// newDirect is a timed world whose channel is in use, with these round trips in ms.
func newDirect(direct, relay uint64) (*timed, *timedLink) {
	m := newTimed()
	m.links[0].latency, m.links[0].jitter = relay/2, 0
	k := m.addChannel(direct/2, 0)
	m.bothChat(100, 500)
	m.runUntil(2000)
	m.gap, m.last = [2]uint64{}, [2]uint64{}
	return m, k
}

func (m *timed) post(from, size int) {
	m.ends[from].post(size, 120_000, "", 0)
	m.arm(m.ends[from])
}

// slowest is the longest time from posting to a record of that kind, of the messages posted from a time on.
func (m *timed) slowest(kind history.Kind, since uint64) (longest uint64) {
	posted := map[string]uint64{}
	for _, r := range m.records {
		if at, ok := posted[r.Message]; ok && r.Kind == kind {
			longest = max(longest, r.At-at)
		} else if r.Kind == history.Posted && r.At >= since {
			posted[r.Message] = r.At
		}
	}
	return longest
}

func (m *timed) resent() uint64 {
	return m.ends[0].table.Stats()[0].Resent + m.ends[1].table.Stats()[0].Resent
}

// stayedDirect fails if an end told its application of any path but the channel.
func (m *timed) stayedDirect(t *testing.T) {
	t.Helper()
	for i, e := range m.ends {
		if len(e.moves) != 1 {
			t.Errorf("side %d moved %+v", i, e.moves)
		}
	}
}

func TestFailoverTakesAFewRoundTrips(t *testing.T) {
	tier.Integration(t)
	for _, rtt := range [][2]uint64{{2, 40}, {20, 20}, {40, 60}, {100, 100}, {300, 300}} {
		for _, pass := range [][2]bool{{false, false}, {true, false}, {false, true}} {
			for phase := range uint64(7) {
				m, k := newDirect(rtt[0], rtt[1])
				m.chat(0, 10, 8000)
				cut := 4000 + 101*phase
				m.runUntil(cut)
				k.pass, k.drop = pass, true
				m.runUntil(12_000)
				m.settledAll(t)
				limit := max(150, 4*rtt[1])
				if gap, settled := m.longestGap(), m.slowest(history.Settled, 2000); gap > limit || settled > limit+rtt[1] {
					t.Errorf("round trips %v, passing %v from %d: gap %d ms, settled after %d", rtt, pass, cut, gap, settled)
				}
			}
		}
	}
}

// earlierRelease is the world of an end that only answers PINGs by the relay while it prefers a channel.
type earlierRelease struct{ *timed }

func (m earlierRelease) send(from *modelEnd, l modelLetter) {
	var h frame.Header
	if err := h.Read(l.head, l.size()); err != nil {
		m.fail("%v", err)
	}
	if l.stub != modelRelay || h.Pong != 0 || m.preferred(from.side) == modelRelay {
		m.timed.send(from, l)
	}
}

func TestFailoverNeedsNoHelpFromThePeer(t *testing.T) {
	for _, every := range []uint64{10, 5000} {
		m, k := newDirect(20, 20)
		m.chat(0, every, 8000)
		m.runUntil(4003)
		k.stop(true)
		m.ends[1].w = earlierRelease{m}
		m.runUntil(15_000)
		m.settledAll(t)
		if settled := m.slowest(history.Settled, 2000); settled > 150 {
			t.Errorf("a message every %d ms: settled after %d ms", every, settled)
		}
	}
}

func TestReplyDoesNotWaitForItsOwnTimeout(t *testing.T) {
	m, k := newDirect(40, 40)
	m.post(0, 200)
	m.runUntil(10_000)
	k.stop(true)
	m.last[1] = 0
	m.post(0, 200)
	for m.last[1] == 0 {
		m.runUntil(m.now + 1)
	}
	asked := m.now
	m.post(1, 200)
	m.runUntil(15_000)
	m.settledAll(t)
	if took := m.slowest(history.Delivered, asked); took != 20 {
		t.Errorf("the reply took %d ms", took)
	}
}

func TestHealthyChannelSendsNothingTwice(t *testing.T) {
	for _, c := range []struct{ rtt, jitter, rate uint64 }{{2, 0, 0}, {20, 10, 0}, {100, 30, 0}, {40, 5, 125}, {600, 50, 0}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			m, k := newDirect(c.rtt, c.rtt)
			if k.jitter = c.jitter; c.rate != 0 {
				k.line = &timedLine{rate: c.rate}
			}
			before := m.resent()
			for range 300 {
				m.post(m.r.IntN(2), []int{200, 200, 200, 3000, 16_000, 60_000}[m.r.IntN(6)])
				m.runUntil(m.now + []uint64{1, 50, 500, 1000, 5000}[m.r.IntN(5)])
			}
			m.runUntil(m.now + 5000)
			m.settledAll(t)
			if n := m.resent() - before; n > 6 { // a slow path has chunks of 4 kB
				t.Errorf("%d chunks of 300 messages were sent again", n)
			}
		})
	}
}

func TestShortStallChangesNoPath(t *testing.T) {
	m, k := newDirect(20, 20)
	m.bothChat(10, 20_000)
	for at := uint64(3000); at < 18_000; at += 1530 {
		m.runUntil(at)
		k.stop(false)
		m.runUntil(at + 400)
		k.pass = [2]bool{true, true}
		m.thaw(k)
		m.runUntil(at + 500)
		before := m.frames[modelRelay]
		m.runUntil(at + 1500)
		if n := m.frames[modelRelay] - before; n > 0 {
			t.Errorf("%d frames by the relay after the stall at %d was over", n, at)
		}
	}
	m.runUntil(25_000)
	m.settledAll(t)
	m.stayedDirect(t)
	if gap := m.longestGap(); gap > 150 {
		t.Errorf("longest gap %d ms", gap)
	}
}

func TestLongerRoundTripIsLearned(t *testing.T) {
	m, k := newDirect(20, 400)
	m.chat(0, 1000, 60_000)
	m.runUntil(10_500)
	k.latency = 150
	before := m.resent()
	m.runUntil(65_000)
	m.settledAll(t)
	if n := m.resent() - before; n == 0 || n > 6 {
		t.Errorf("%d of 50 messages were sent again", n)
	}
}

// The timer may run before the host has read what arrived while it was busy.
func TestOwnStallIsNoReasonToHedge(t *testing.T) {
	m, _ := newDirect(20, 20)
	m.post(0, 200)
	before := m.resent()
	m.freeze(0, 200)
	m.after(199, func() { m.links[1].latency = 1 })
	m.runUntil(m.now + 1000)
	m.settledAll(t)
	if n := m.resent() - before; n != 0 {
		t.Errorf("%d chunks were sent again", n)
	}
}

func TestLightTrafficStaysDirect(t *testing.T) {
	for every := uint64(2900); every < 6000; every += 130 {
		m, k := newDirect(100, 20)
		relayed := m.frames[modelRelay]
		m.chat(0, every, 10*every)
		m.runUntil(12 * every)
		m.stayedDirect(t)
		if n := m.frames[modelRelay] - relayed; n != 0 {
			t.Errorf("a message every %d ms: %d frames by the relay", every, n)
		}
		m.runUntil(m.now + 60_000)
		k.stop(true)
		died := m.now
		m.post(0, 200)
		m.runUntil(died + 1000)
		if m.preferred(0) != modelRelay {
			t.Errorf("a message every %d ms: the dead channel is still preferred", every)
		}
		m.settledAll(t)
		if took := m.slowest(history.Delivered, died); took > 400 {
			t.Errorf("a message every %d ms: on the dead channel it took %d ms", every, took)
		}
	}
}

// What was in flight on a dead channel is repeated, and a repeat's acknowledgement says nothing about the relay.
func TestBacklogOfADeadChannelDrainsQuickly(t *testing.T) {
	m, k := newDirect(40, 40)
	k.line, m.links[0].line = &timedLine{rate: 12_500}, &timedLine{rate: 12_500}
	m.post(0, 16<<20)
	m.runUntil(m.now + 1000)
	k.stop(true)
	m.runUntil(m.now + 60_000)
	m.settledAll(t)
	if took := m.slowest(history.Delivered, 2000); took > 3000 {
		t.Errorf("16 MiB took %d ms", took)
	}
}
