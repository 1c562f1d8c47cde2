package native

import "time"

// A lease has the times that decide how long a consumer keeps its unsettled messages.
type lease struct {
	began        time.Time // constant
	holdingSince time.Time // when a shared queue's consumer got its first unsettled message; needs sessionSender.mu
}

func newLease() lease { return lease{began: time.Now()} }

func (l *lease) age() time.Duration { return time.Since(l.began) }

func (l *lease) startHolding() { l.holdingSince = time.Now() }

// leaseEnd returns message.DestinationDelivery.LeaseEnd, which spares a client that was idle a renewal before it runs
// the handler. It is 0 if the consumer needs no lease, or may soon lose it. mu is held.
func (s *sessionSender) leaseEnd() int64 {
	if !s.cons.passive || !s.cons.shared && !s.cons.durable {
		return 0
	}
	end := s.cons.lease.age() + absenceGrace // read first: the grace period begins after away is set
	if s.cons.client.away.Load() || s.cons.shared && time.Since(s.cons.lease.holdingSince) > maxSilence/2 {
		return 0
	}
	return end.Milliseconds()
}

// silenceLeft returns how much longer the consumer of a shared queue lasts, if its client has been silent for
// maxSilence. A passive client owes requests only while it holds messages.
func (s *sessionSender) silenceLeft() time.Duration {
	if !s.cons.passive {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) == 0 {
		return maxSilence
	}
	return maxSilence - time.Since(s.cons.lease.holdingSince)
}
