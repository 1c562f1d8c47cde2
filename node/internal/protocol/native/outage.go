package native

import (
	"cmp"
	"math"
	"slices"
)

// An outage is what a non-durable subscription's sessionSender needs in order to outlast the session. A delivery that
// the session has lost is sent again with the same number, so that a current client can skip it if it had arrived.
type outage struct {
	holds    bool // nothing is sent
	ending   bool // the client is back, but the session may still lose deliveries that later ones must not pass
	inFlight int
	failed   []transmission // in order
}

func (s *sessionSender) beginOutage() {
	s.cons.settling.Lock()
	defer s.cons.settling.Unlock()
	revoked := s.cons.source.Revoke(math.MaxInt) // Suspend would drop messages of QoS 0
	s.mu.Lock()
	defer s.mu.Unlock()
	s.credit -= revoked
	s.outage.holds = true
	s.outage.ending = false
}

func (s *sessionSender) endOutage(long bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.outage.ending = true
	if !long || s.outage.inFlight == 0 {
		s.stopHolding()
	}
}

// stopHolding lets deliveries flow again. mu is held.
func (s *sessionSender) stopHolding() {
	s.outage.holds = false
	s.outage.ending = false
	s.send()
	s.grantLater()
}

// noteOutcome reports whether a delivery is lost for good.
func (s *sessionSender) noteOutcome(t transmission, err error) (lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.outage
	o.inFlight--
	if !o.holds {
		return err != nil
	}
	if err != nil {
		t.repeat = true
		byNumber := func(a, b transmission) int { return cmp.Compare(a.number, b.number) }
		at, _ := slices.BinarySearchFunc(o.failed, t, byNumber)
		o.failed = slices.Insert(o.failed, at, t)
	}
	if o.ending && o.inFlight == 0 {
		s.stopHolding()
	}
	return false
}

// resend repeats the lost deliveries, and reports whether new ones may follow. mu is held.
func (s *sessionSender) resend() bool {
	o := &s.outage
	if o.holds {
		return false
	}
	for len(o.failed) > 0 {
		if d := s.pending[o.failed[0].number]; d != nil {
			posted := s.transmit(o.failed[0], d)
			if !posted {
				s.retryLater()
				return false
			}
		}
		o.failed = o.failed[1:]
	}
	return true
}
