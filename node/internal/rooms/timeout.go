package rooms

import (
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
)

const pingsPerLease = 4

var pingRecord = roomwire.Event{Type: roomwire.Ping}.Record()

// A timeoutWatch pings a member that joined with a timeout, and removes it if no request follows. The service takes the
// lead because a hidden page's timers are throttled, while its messages are not.
type timeoutWatch struct {
	timeout time.Duration // 0 for a member without one
	// lease is how long the member surely stays listed after a request. A disconnect or a restart can end a membership
	// after the grace period, whatever its timeout.
	lease    time.Duration
	leaseEnd time.Time
	// unanswered grows with each ping and not with the clock, so that a pause of this process counts against nobody.
	unanswered time.Duration
}

func (w *timeoutWatch) start(m *member, timeout time.Duration) {
	w.timeout = timeout
	w.lease = min(timeout, max(m.room.service.options.Grace, roomwire.MinTimeout))
	if timeout > 0 {
		w.pingLater(m)
	}
}

func (w *timeoutWatch) pingLater(m *member) {
	s := m.room.service
	interval := w.lease / pingsPerLease
	s.after(interval, func() {
		silentSince := time.Now().Add(-w.unanswered)
		switch {
		case m.removed:
		case w.unanswered >= w.timeout && time.Since(s.graceStart(silentSince)) >= w.timeout:
			s.evict(m, roomwire.ReasonLost)
		default:
			w.unanswered += interval
			m.early.add(m, earlySlot{}, pingRecord)
			w.pingLater(m)
		}
	})
}

// renew handles a join or sync, and returns its answer.
func (w *timeoutWatch) renew(m *member) roomwire.Answer {
	if w.timeout == 0 {
		return roomwire.Answer{Term: m.room.hosting.term}
	}
	w.unanswered = 0
	w.leaseEnd = time.Now().Add(w.lease)
	return roomwire.Answer{Lease: w.lease.Milliseconds(), Number: m.number, Term: m.room.hosting.term}
}
