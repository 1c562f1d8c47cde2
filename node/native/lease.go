package native

import "time"

// A lease has the times that decide how long a consumer keeps its unsettled messages.
type lease struct {
	began        time.Time // constant
	holdingSince time.Time // when a consumer of a shared queue last got a message while it had none
}

func newLease() lease { return lease{began: time.Now()} }

func (l *lease) age() time.Duration { return time.Since(l.began) }

func (l *lease) startHolding() { l.holdingSince = time.Now() }

// leaseEnd returns message.DestinationDelivery.LeaseEnd, which spares a client that was idle a renewal before it runs
// the handler. It is 0 if the consumer needs no lease, or may soon lose it. mu is held.
func (cons *consumer) leaseEnd() int64 {
	if !cons.passive || !cons.shared && !cons.durable {
		return 0
	}
	end := cons.lease.age() + absenceGrace // read first: the grace period begins after away is set
	if cons.client.away.Load() || cons.shared && time.Since(cons.lease.holdingSince) > maxSilence/2 {
		return 0
	}
	return end.Milliseconds()
}

// silenceLeft returns how much longer the consumer of a shared queue lasts, if its client has been silent for
// maxSilence. A passive client owes requests only while it holds messages.
func (cons *consumer) silenceLeft() time.Duration {
	if !cons.passive {
		return 0
	}
	cons.mu.Lock()
	defer cons.mu.Unlock()
	if len(cons.pending) == 0 {
		return maxSilence
	}
	return maxSilence - time.Since(cons.lease.holdingSince)
}
