package session

import (
	"testing"

	"github.com/hyroute/hyroute/runtime/frame"
)

// asking counts the frames of an end that have ACK-NOW.
type asking struct {
	*timed
	count *int
}

func (m asking) send(from *modelEnd, l modelLetter) {
	var h frame.Header
	if h.Read(l.head, l.size()) == nil && h.AckNow {
		*m.count++
	}
	m.timed.send(from, l)
}

func newAsking(latency uint64) asking {
	m := asking{newTimed(), new(int)}
	m.links[0].latency, m.links[0].jitter = latency, 0
	m.post(0, 200)
	m.runUntil(1000)
	m.ends[0].w = m
	return m
}

func TestAwaitedMessageIsAcknowledgedWithoutAPause(t *testing.T) {
	for _, size := range []int{1, 200, 16_001, 40_000} {
		m := newAsking(0)
		for i := range 50 {
			m.post(0, size)
			if m.runUntil(m.now); m.ends[0].open != 0 {
				t.Fatalf("message %d of %d bytes waits on a link without delay", i, size)
			}
		}
		m.check(t)
	}
}

func TestBurstAsksOnlyWithItsFirstMessage(t *testing.T) {
	m := newAsking(10)
	m.chat(0, 1, 2000)
	m.runUntil(3000)
	if m.settledAll(t); *m.count != 1 {
		t.Errorf("%d frames asked", *m.count)
	}
}

func TestRepeatDoesNotAsk(t *testing.T) {
	m := newAsking(10)
	m.links[0].pass = [2]bool{}
	m.post(0, 200)
	m.runUntil(5000)
	m.links[0].pass = [2]bool{true, true}
	m.runUntil(20_000)
	if m.settledAll(t); *m.count != 1 || m.resent() == 0 {
		t.Errorf("%d frames asked, and %d chunks were repeated", *m.count, m.resent())
	}
}
