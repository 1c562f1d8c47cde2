package session

import (
	"fmt"
	"testing"

	"github.com/hyroute/hyroute/runtime/frame"
)

// An overloaded node has to answer each repeat, so they must become rarer while it is silent.
func TestRepeatsOnASilentRelayBackOff(t *testing.T) {
	for name, reconnects := range map[string]bool{"message": false, "restart probe": true} {
		p := newPair(t)
		p.post(0, 1, 100)
		p.until(p.now + 5000)
		if reconnects {
			p.sides[0].Advance(p.now)
			p.sides[0].RelayOpened(relayStub)
			p.sides[0].HandleNamed(relayStub, 5, p.urls[1])
		}
		p.dead[relayStub] = true
		before := p.sent[relayStub]
		p.post(0, 2, 100)
		p.until(p.now + 16_000)
		// The timeouts come after 1, 3, 7 and 15 s. Before the first, there are the message and two PINGs at most.
		if frames := p.sent[relayStub] - before; frames > 7 {
			t.Errorf("%s: %d frames in 16 s", name, frames)
		}
		p.dead[relayStub] = false
		p.until(p.now + 8000)
		if len(p.got[1]) != 2 {
			t.Errorf("%s: %d of 2 messages arrived", name, len(p.got[1]))
		}
	}
}

// Two ends that wait for each other would otherwise double the PINGs that an overloaded one must handle.
func TestAPingIsReturnedOnlyOnARelayThatWasPrompt(t *testing.T) {
	for delay, want := range map[uint64]bool{40: true, 2000: false} {
		p := newPair(t)
		p.delay[relayStub] = delay
		p.post(0, 1, 100)
		p.until(p.now + 20_000)
		p.dead[relayStub] = true
		p.post(0, 2, 100)
		p.until(p.now + 10_000)
		table := p.sides[0]
		if got := table.peers.byURL[p.urls[1]].relays[0].mayHaveLostNotice(&table.env); got != want {
			t.Errorf("after a delay of %d ms: %v", delay, got)
		}
	}
}

// A peer that returns may acknowledge more than the sender has repeated so far. Those repeats then fill the limit, and
// the PINGs of the outage are never answered.
func TestASessionGoesOnWheneverAnOutageBegins(t *testing.T) {
	for _, size := range []int{100, 40_000, 80_000, 150_000} {
		for begin := uint64(0); begin <= 200; begin += 10 {
			p := newPair(t)
			p.post(0, 1, 1_000_000) // raises the limit
			p.until(p.now + 5000)
			p.post(0, 2, size)
			p.until(p.now + begin)
			p.dead[relayStub] = true
			p.post(0, 3, 100)
			p.until(p.now + 8000)

			p.dead[relayStub] = false
			p.sides[0].Advance(p.now)
			p.sides[0].Notice(relayStub, 1, frame.NoticeNoRuntime)
			p.run(0)
			p.postOn("other", 1, 1, 100) // shows that the peer is back, and acknowledges nothing
			p.until(p.now + 20_000)
			if len(p.got[1]) != 3 {
				t.Errorf("%d bytes, outage after %d ms: %d of 3 messages arrived", size, begin, len(p.got[1]))
			}
		}
	}
}

// The peer's first frame rewinds the sender's cursor, while the lost first flight still fills the limit.
func TestASessionGoesOnAfterItsFirstFlightAndAnAnswerAreLost(t *testing.T) {
	p := newPair(t)
	p.dead[relayStub] = true
	p.post(0, 1, 150_000)
	p.until(p.now + DefaultNumbers().MinRTO - 1)
	p.dead[relayStub] = false // the timeout's PING passes, and its answer does not
	p.until(p.now + p.delay[relayStub]/2)
	p.dead[relayStub] = true
	p.until(p.now + 1000)
	p.dead[relayStub] = false
	p.post(1, 1, 100)
	p.until(p.now + 5000)
	p.delivered(1)
}

// Each lane's timeout sends a PING. The path must remember them all, or it would ignore their answers.
func TestManyLanesRecoverInOneTimeout(t *testing.T) {
	const lanes = 200
	for _, c := range []struct{ delay, spacing uint64 }{{40, 0}, {700, 40}} {
		p := newPair(t)
		p.delay[relayStub] = c.delay
		for lane := range uint64(lanes) {
			p.postOn(fmt.Sprint(lane), 0, 1+lane, 100)
		}
		p.until(p.now + 20_000)
		p.dead[relayStub] = true
		for lane := range uint64(lanes) {
			p.postOn(fmt.Sprint(lane), 0, 1+lanes+lane, 100)
			p.until(p.now + c.spacing)
		}
		p.until(p.now + 10_000)
		p.dead[relayStub] = false
		p.until(p.now + DefaultNumbers().MaxRTO)
		if got := len(p.got[1]) - lanes; got != lanes {
			t.Errorf("%+v: %d of %d messages arrived", c, got, lanes)
		}
	}
}

// A request, its answer and the answer's acknowledgement need no other frame, however long the pause before them.
func TestAnOccasionalRequestTakesThreeFrames(t *testing.T) {
	for _, delay := range []uint64{1, 50, 400} {
		p := newPair(t)
		p.delay[relayStub] = delay
		p.arrive = func(table *Table, a *Arrived) {
			table.Taken(a.Receipt)
			if table == p.sides[1] {
				answer := Message{Msg: p.now, From: a.To, To: a.From, Size: 200, Deadline: p.now + 30_000, Response: true}
				table.Post(a.Peer, Key{Set: Relay | Direct}, relayStub, answer)
			}
		}
		const requests = 20
		for msg := range uint64(1 + requests) {
			if msg == 1 {
				clear(p.sent) // the first contact exchanges hellos
			}
			p.post(0, 1+msg, 200)
			p.until(p.now + 2000)
		}
		if frames := p.sent[relayStub]; frames != 3*requests || len(p.got[0]) != 1+requests {
			t.Errorf("delay %d: %d frames for %d requests, and %d answers", delay, frames, requests, len(p.got[0]))
		}
		for side, table := range p.sides {
			if rtt := table.Stats()[0].RTT; rtt < 2*delay || rtt > 2*delay+table.numbers.AckDelay {
				t.Errorf("delay %d: side %d has measured a round trip of %d ms", delay, side, rtt)
			}
		}
	}
}
