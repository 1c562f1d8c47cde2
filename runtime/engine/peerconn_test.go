package engine

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/runtime/address"
)

// A signaller is a core whose signals wait, in order, until the test delivers them.
type signaller struct {
	*Engine
	peer address.Address
	sent []*SignalReceived
}

func (s *signaller) collect(effects []Effect) {
	for _, effect := range effects {
		signal := &SignalReceived{Peer: s.config.Runtime}
		switch e := effect.(type) {
		case *DialPeer:
			signal.Kind, signal.Attempt = "offer", e.Attempt
		case *Signal:
			signal.Kind, signal.Attempt = e.Kind, e.Attempt
		default:
			continue
		}
		s.sent = append(s.sent, signal)
	}
}

// do runs an action as a step.
func (s *signaller) do(action func()) {
	s.effects = s.effects[:0]
	action()
	s.collect(s.finish())
}

// Whichever way dials, late notices and signals cross, nobody is left answering an attempt that its peer has given up.
func TestNobodyAnswersADeadAttempt(t *testing.T) {
	urls := [2]address.Address{self, unreachablePeer}
	for seed := range tier.EachSeed(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var sides [2]*signaller
		for i, url := range urls {
			e, _, _ := New(Config{Runtime: url, Seed: 2*seed + uint64(i), Direct: true})
			e.Step(0, &StubChanged{Stub: 1, Status: StatusLive})
			sides[i] = &signaller{Engine: e, peer: urls[1-i]}
		}
		for step := 0; step < 8 || len(sides[0].sent)+len(sides[1].sent) > 0; step++ {
			i := random.IntN(2)
			switch s, other, choice := sides[i], sides[1-i], random.IntN(3); {
			case step < 8 && choice == 0:
				s.do(func() { s.peers.open(s.peer).connect() })
			case step < 8 && choice == 1:
				s.do(func() { s.peers.presenceChanged(s.peer, false) })
			case len(s.sent) > 0:
				other.collect(other.Step(0, s.sent[0]))
				s.sent = s.sent[1:]
			}
		}
		for i, s := range sides {
			mine, theirs := s.peers.open(s.peer), sides[1-i].peers.open(urls[i])
			if mine.phase == answering && (theirs.phase != dialing || theirs.attempt != mine.attempt) {
				t.Fatalf("seed %d: %s answers an attempt that its peer has given up", seed, urls[i])
			}
		}
	}
}

func TestARuntimeWithoutWebRTCGetsOneOfferInItsRun(t *testing.T) {
	page, backend := address.MustParse("runtime://d/page"), address.MustParse("runtime://d/backend")
	start := func(url, peer address.Address, wall uint64, direct bool) *Engine {
		e, _, _ := New(Config{Runtime: url, Wall: wall, Seed: wall, Direct: direct})
		e.Step(0, &StubChanged{Stub: 1, Status: StatusLive}, &HandleNamed{Stub: 1, Handle: 1, Runtime: peer})
		return e
	}
	ends := [2]*Engine{start(page, backend, 1000, true), start(backend, page, 1000, false)}
	offers := 0
	var step func(side int, now Instant, event Event)
	step = func(side int, now Instant, event Event) {
		var toPeer []Event
		for _, effect := range ends[side].Step(now, event) {
			switch f := effect.(type) {
			case *Transmit:
				toPeer = append(toPeer, &FrameReceived{Stub: 1, Handle: 1, Frame: 1, Head: slices.Clone(f.Head)})
			case *DialPeer:
				offers++
				toPeer = append(toPeer, &SignalReceived{Peer: page, Kind: "offer", Attempt: f.Attempt})
			case *Signal:
				toPeer = append(toPeer, &SignalReceived{Peer: backend, Kind: f.Kind, Attempt: f.Attempt})
			}
		}
		for _, event := range toPeer {
			step(1-side, now, event)
		}
	}
	send := func(minutes Instant) {
		step(0, minutes*60_000, &MessagePosted{Msg: uint64(minutes), From: page, To: backend})
	}
	for minutes := Instant(2); minutes < 10; minutes += 2 {
		send(minutes)
	}
	if offers != 1 {
		t.Fatalf("%d offers", offers)
	}
	ends[1] = start(backend, page, 1_000_000, true)
	send(10)
	send(11)
	if offers < 2 {
		t.Error("the next run has WebRTC, and got no offer")
	}
}
