package engine

import (
	"math/rand/v2"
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
				s.do(func() { s.peers.connect(s.peer) })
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
