package session

import (
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/history"
)

const lazyFrom = 5000 // the PINGs of the set-up have ended

// newLazy returns a world with a channel, or only the relay, in which nobody waits for the messages from now on.
func newLazy(direct bool) (m *timed, k *timedLink) {
	if direct {
		m, k = newDirect(20, 40)
	} else {
		m = newTimed()
		k = m.links[0]
	}
	m.post(0, 200)
	m.post(1, 200)
	m.runUntil(m.now + lazyFrom)
	m.ends[0].lazy, m.ends[1].lazy, m.frames = true, true, map[uint64]int{}
	return m, k
}

func (m *timed) allFrames() (n int) {
	for _, count := range m.frames {
		n += count
	}
	return n
}

func TestLazyMessagesShareAcknowledgements(t *testing.T) {
	for _, direct := range []bool{false, true} {
		for _, c := range []struct {
			senders         int
			every, duration uint64
			extra           int
		}{{2, 200, 20_000, 2}, {1, 10, 2000, 9}, {1, 10, 0, 1}} {
			m, _ := newLazy(direct)
			start, resent := m.now, m.resent()
			for from := range c.senders {
				m.chat(from, c.every, start+c.duration)
			}
			m.runUntil(start + c.duration + 10_000)
			m.settledAll(t)
			messages := c.senders * int(1+c.duration/c.every)
			if got := m.allFrames(); got < messages || got > messages+c.extra || m.resent() > resent {
				t.Errorf("direct %v, %+v: %d frames for %d messages, %d repeated", direct, c, got, messages, m.resent()-resent)
			}
		}
	}
}

func TestAwaitedMessageEndsTheWaitOfLazyOnes(t *testing.T) {
	m, _ := newLazy(true)
	m.post(0, 200)
	m.runUntil(m.now + 50)
	m.ends[0].lazy = false
	m.post(0, 200)
	if m.runUntil(m.now + 50); m.ends[0].open != 0 {
		t.Errorf("%d messages are not acknowledged", m.ends[0].open)
	}
}

func TestLazyMessagesDoNotWaitForAWindow(t *testing.T) {
	var took [2]uint64
	for i, lazy := range []bool{false, true} {
		m, _ := newLazy(true)
		start := m.now
		m.ends[0].lazy = lazy
		for range 2000 {
			m.post(0, 1000)
		}
		m.runUntil(start + 10_000)
		m.settledAll(t)
		took[i] = m.slowest(history.Delivered, start)
	}
	if took[1] > took[0]+20 {
		t.Errorf("a burst took %d ms, and %d ms if nobody waited", took[0], took[1])
	}
}

func TestLazyMessagesSurviveADeadChannel(t *testing.T) {
	for phase := range uint64(7) {
		m, k := newLazy(true)
		start := m.now
		m.chat(0, 30, start+8000)
		m.runUntil(start + 2000 + 41*phase)
		k.stop(true)
		m.runUntil(start + 12_000)
		m.settledAll(t)
		if slowest := m.slowest(history.Delivered, start); slowest > maxAckLater+220 || m.preferred(0) != modelRelay {
			t.Errorf("phase %d: a message took %d ms, and the path is %d", phase, slowest, m.preferred(0))
		}
	}
}

// A busy peer still sends, but reads late.
func TestBusyPeerIsNotHedged(t *testing.T) {
	m, k := newLazy(true)
	start, resent := m.now, m.ends[0].table.Stats()[0].Resent
	k.pass[1], k.drop = false, false
	m.post(0, 200)
	m.chat(1, 100, start+2000)
	m.runUntil(start + 650)
	k.pass[1] = true
	m.thaw(k)
	m.runUntil(start + 5000)
	m.settledAll(t)
	if n := m.ends[0].table.Stats()[0].Resent - resent; n > 0 {
		t.Errorf("%d chunks were repeated", n)
	}
}

func TestBusySenderWaitsLongerBeforeHedging(t *testing.T) {
	m, k := newLazy(true)
	start := m.now
	k.stop(false)
	m.post(0, 200)
	m.frozen[0] = true
	m.runUntil(start + 450)
	m.frozen[0] = false
	m.arm(m.ends[0])
	m.runUntil(start + 750)
	k.pass = [2]bool{true, true}
	m.thaw(k)
	m.runUntil(start + 5000)
	m.settledAll(t)
	if m.frames[modelRelay] > 0 {
		t.Errorf("%d frames went by the relay", m.frames[modelRelay])
	}
}

func TestLazyMessagesSurviveAChannelThatIsDeadOneWay(t *testing.T) {
	for phase := range uint64(7) {
		m, k := newLazy(true)
		start := m.now
		m.chat(0, 30, start+8000)
		m.chat(1, 70, start+8000)
		m.runUntil(start + 2000 + 41*phase)
		k.pass[1], k.drop = false, true
		m.runUntil(start + 12_000)
		m.settledAll(t)
		if slowest := m.slowest(history.Delivered, start); slowest > maxAckLater+busyWait+220 {
			t.Errorf("phase %d: a message took %d ms", phase, slowest)
		}
	}
}

func TestHiddenTabIsRemindedAndNotHedged(t *testing.T) {
	m, _ := newLazy(true)
	m.hidden[1] = true
	start, resent := m.now, m.resent()
	m.chat(0, 2000, start+20_000)
	m.runUntil(start + 21_000)
	m.settledAll(t)
	m.stayedDirect(t)
	if m.frames[modelRelay] > 0 || m.resent() > resent {
		t.Errorf("%d frames went by the relay, and %d chunks were repeated", m.frames[modelRelay], m.resent()-resent)
	}
}

func TestClosingSendsTheAcknowledgementThatWasKeptBack(t *testing.T) {
	m, _ := newLazy(false)
	m.post(0, 200)
	if m.runUntil(m.now + 120); m.ends[0].open != 1 {
		t.Fatal("the acknowledgement was not kept back")
	}
	m.ends[1].table.Advance(m.now)
	m.ends[1].table.Close()
	m.ends[1].run()
	if m.runUntil(m.now + 60); m.ends[0].open != 0 {
		t.Error("the message is not acknowledged")
	}
}

// An edge worker would be kept awake by the timer, and would store another snapshot.
func TestCompactRuntimeNeitherKeepsBackNorWaits(t *testing.T) {
	for compact := range 2 {
		m, _ := newLazy(false)
		m.ends[compact].table.numbers.Compact()
		m.post(0, 200)
		m.runUntil(m.now + 120)
		open, frames := m.ends[0].open, m.allFrames()
		if open != 0 || compact == 1 && (frames != 2 || m.ends[1].wake != 0) {
			t.Errorf("side %d is compact: %d open, %d frames, the receiver wakes at %d", compact, open, frames, m.ends[1].wake)
		}
	}
}
