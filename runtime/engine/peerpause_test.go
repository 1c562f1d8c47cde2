package engine

import (
	"slices"
	"testing"

	"github.com/hyroute/hyroute/runtime/address"
)

var unreachablePeer = address.MustParse("runtime://" + self.Domain() + "/unreachable")

// dialLog runs a core whose direct connections never open, and records when it begins an attempt.
type dialLog struct {
	engine   *Engine
	now      Instant
	messages uint64
	last     DialPeer
	seconds  []Instant
}

func newDialLog() *dialLog {
	e, _, _ := New(Config{Runtime: self, Seed: 1, Direct: true})
	d := &dialLog{engine: e}
	d.step(&StubChanged{Stub: 1, Status: StatusLive})
	return d
}

func (d *dialLog) step(events ...Event) {
	for _, effect := range d.engine.Step(d.now, events...) {
		if dial, ok := effect.(*DialPeer); ok && dial.Attempt != d.last.Attempt {
			d.last, d.seconds = *dial, append(d.seconds, d.now/1000)
		}
	}
}

// wait lets seconds pass, and posts a message at the start of each if sending is set.
func (d *dialLog) wait(seconds int, sending bool) {
	for range seconds {
		if d.messages++; sending {
			d.step(&MessagePosted{Msg: d.messages, From: self, To: unreachablePeer, Size: 1})
		}
		d.now += 1000
		d.step(&TimePassed{})
	}
}

func (d *dialLog) expect(t *testing.T, what string, seconds ...Instant) {
	t.Helper()
	if !slices.Equal(d.seconds, seconds) {
		t.Errorf("%s: attempts began at %v s, want %v", what, d.seconds, seconds)
	}
}

func TestAttemptsWithoutAPathBecomeRare(t *testing.T) {
	d := newDialLog()
	d.wait(1200, true)
	d.expect(t, "timeouts", 0, 45, 120, 255, 510, 825, 1140)

	for name, end := range map[string]func(DialPeer) Event{
		"ICE gives up":      func(a DialPeer) Event { return &StubChanged{Stub: a.Stub, Status: StatusFailed} },
		"the peer gives up": func(a DialPeer) Event { return &SignalReceived{Peer: a.Peer, Kind: "bye", Attempt: a.Attempt} },
	} {
		for _, test := range []struct{ after, next int }{{1, 2}, {5, 35}} {
			d := newDialLog()
			d.wait(test.after, true)
			d.step(end(d.last))
			d.wait(test.next-test.after+1, true)
			d.expect(t, name, 0, Instant(test.next))
		}
	}
}

func TestAMessageThatNeedsADirectPathIsNotPaused(t *testing.T) {
	for _, decision := range []string{"only", "wait"} {
		d := newDialLog()
		d.step(&PolicyGiven{Job: 1, Rules: `{"path":{"rules":[{"decision":"` + decision + `"}]}}`})
		d.wait(20, true)
		d.expect(t, decision, 0, 16)
	}
}

func TestANewNetworkIsTriedAtOnce(t *testing.T) {
	changes := map[string][]Event{
		"network change": {&NetworkChanged{}},
		"new socket": {
			&StubChanged{Stub: 1, Status: StatusDisconnected}, &StubChanged{Stub: 1, Status: StatusLive, Resumed: true},
		},
	}
	for name, change := range changes {
		for seconds := 1; seconds < 300; seconds += 7 {
			for _, sending := range []bool{true, false} {
				d := newDialLog()
				if !sending {
					d.step(anyPeerMayConnect, &SignalReceived{Peer: unreachablePeer, Kind: "offer", Attempt: 1})
				}
				d.wait(seconds, sending)
				d.seconds = nil
				d.step(change...)
				d.expect(t, name, Instant(seconds))
			}
		}

		d := newDialLog()
		d.wait(1, true)
		d.wait(600, false)
		d.step(change...)
		d.expect(t, name+" long after the last use", 0)
	}
}
