package session

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

// Paths and peers that fall silent, come back, or change places.

// TestSessionSurvivesOneOfTwoRelays: the node that the peer is reached by stops with messages in it, and does not come back.
func TestSessionSurvivesOneOfTwoRelays(t *testing.T) {
	p := newTwoRelays(t)
	p.both(1, 100)
	p.dead[relayStub] = true
	p.both(101, 5)
	for i, s := range p.sides {
		s.Advance(p.now)
		s.RelayGone(relayStub)
		p.run(i)
	}
	p.both(106, 100)
	p.until(p.now + 1000)
	p.check(205)
	if p.gaps[0] > 300 || p.gaps[1] > 300 {
		t.Errorf("longest gaps %v", p.gaps)
	}
}

// TestFrozenPeerGetsEachMessageOnce: what went by both paths while the peer stood still comes twice, all at once, and is handed over once.
func TestFrozenPeerGetsEachMessageOnce(t *testing.T) {
	for _, frozen := range []uint64{12_000, 45_000} {
		m := newTimed()
		k := m.addChannel(10, 5)
		m.links[0].drop, k.drop = false, false
		m.bothChat(100, 1000)
		m.chat(0, 85, 60_000)
		m.runUntil(10_000)
		m.freeze(1, frozen)
		m.runUntil(10_000 + frozen - 1)
		twice := min(len(k.held[1]), len(m.links[0].held[1]))
		m.runUntil(70_000)
		m.settledAll(t)
		if k.open && twice < 10 || !k.open && frozen < 15_000 {
			t.Errorf("frozen for %d ms: %d frames waited on one of the paths: nothing could come twice", frozen, twice)
		}
		if k.open && (m.preferred(0) != k.stub || m.preferred(1) != k.stub) {
			t.Errorf("frozen for %d ms: the channel is not in use again", frozen)
		}
	}
}

// TestSilenceIsNoticed: nobody waits minutes for a transport to notice that its peer is gone.
func TestSilenceIsNoticed(t *testing.T) {
	m := newTimed()
	k := m.addChannel(10, 5)
	m.bothChat(50, 60_000)
	m.runUntil(10_000)
	k.stop(true)
	m.runUntil(11_800)
	for i := range m.ends {
		if m.preferred(i) != modelRelay {
			t.Errorf("side %d still prefers the dead channel", i)
		}
	}
	m.runUntil(32_000)
	if k.open {
		t.Error("the dead channel is still there after 22 s")
	}
	m.runUntil(65_000)
	m.settledAll(t)
}

// TestICERestartIsNeitherEarlyNorLate: a short silence asks for no other paths, a long one for one set of them, soon.
func TestICERestartIsNeitherEarlyNorLate(t *testing.T) {
	for _, silence := range []uint64{1000, 3000, 12_000} {
		m := newTimed()
		k := m.addChannel(10, 5)
		m.bothChat(50, 40_000)
		m.runUntil(10_000)
		k.stop(false)
		m.runUntil(10_000 + silence)
		k.pass = [2]bool{true, true}
		m.thaw(k)
		m.runUntil(45_000)
		m.settledAll(t)
		asked := append(m.ends[0].restarts, m.ends[1].restarts...)
		switch {
		case silence <= 3000 && len(asked) > 0:
			t.Errorf("%d ms of silence: other paths were asked for at %v", silence, asked)
		case silence > 3000 && (len(asked) != 1 || asked[0] > 10_000+6000):
			t.Errorf("%d ms of silence, from 10000 on: other paths were asked for at %v", silence, asked)
		}
		if !k.open || m.preferred(0) != k.stub || m.preferred(1) != k.stub {
			t.Errorf("%d ms of silence: the channel is not in use again", silence)
		}
	}
}

// TestReorderedFramesAreDeliveredInOrder: order is made here, whatever a channel does with it.
func TestReorderedFramesAreDeliveredInOrder(t *testing.T) {
	m := newTimed()
	k := m.addChannel(10, 80)
	k.unordered = true
	m.bothChat(5, 10_000)
	m.runUntil(20_000)
	m.settledAll(t)
	if m.frames[k.stub] < 1000 {
		t.Errorf("only %d frames went by the channel", m.frames[k.stub])
	}
}

// TestFramesInADeadSocketAreResent: what went into a socket that was dead already is not lost with it.
func TestFramesInADeadSocketAreResent(t *testing.T) {
	for _, direct := range []bool{false, true} {
		m := newTimed()
		stub := m.links[0]
		if direct {
			stub = m.addChannel(10, 5)
		}
		post := func(count int) {
			for range count {
				for _, e := range m.ends {
					e.post(100, 60_000, "", 0)
					m.arm(e)
				}
				m.runUntil(m.now + 20)
			}
		}
		m.runUntil(1000)
		post(11)
		stub.stop(true)
		post(4)
		if direct {
			m.closeChannel(m.ends[0], stub.stub)
			m.ends[0].table.ChannelGone(stub.stub, "closed")
			m.ends[0].run()
		} else {
			m.cutRelay(2000)
			stub.pass = [2]bool{true, true}
		}
		post(2)
		m.runUntil(m.now + 5000)
		m.settledAll(t)
	}
}

// TestBothSidesResumeAfterEachDrop: after each of several drops, and after a long idle time, each side goes on where it was.
func TestBothSidesResumeAfterEachDrop(t *testing.T) {
	m := newTimed()
	for _, idle := range []uint64{0, 0, 180_000, 0} {
		m.runUntil(m.now + idle)
		m.bothChat(20, m.now+1000)
		m.runUntil(m.now + 500)
		m.cutRelay(1000)
		m.runUntil(m.now + 5000)
	}
	m.settledAll(t)
	for _, r := range m.records {
		if r.Kind == history.Reset || r.Kind == history.Gap {
			t.Errorf("nobody lost anything, and %s is told of a %s", r.End, r.Kind)
		}
	}
}

// TestThrottledTimersKeepThePaths: one side's timers run once a minute. It lives by the messages that come, and no path is given up.
func TestThrottledTimersKeepThePaths(t *testing.T) {
	for _, direct := range []bool{false, true} {
		m := newTimed()
		stub := uint64(modelRelay)
		if direct {
			stub = m.addChannel(10, 5).stub
		}
		m.runUntil(1000)
		m.hidden[1] = true
		m.chat(0, 100, 150_000)
		m.runUntil(20_000)
		m.gap[1], m.ends[0].moves, m.ends[1].moves = 0, nil, nil
		m.runUntil(150_000)
		for i, e := range m.ends {
			if m.preferred(i) != stub {
				t.Errorf("direct %v: side %d sends by stub %d: %+v", direct, i, m.preferred(i), e.moves)
			}
		}
		m.hidden[1] = false
		m.runUntil(220_000)
		m.settledAll(t)
		if m.gap[1] > 1500 {
			t.Errorf("direct %v: the hidden side got nothing for %d ms", direct, m.gap[1])
		}
		t.Logf("direct %v: gap %d ms, moves %d and %d", direct, m.gap[1], len(m.ends[0].moves), len(m.ends[1].moves))
	}
}
