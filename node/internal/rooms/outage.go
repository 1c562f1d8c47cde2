package rooms

import "time"

// maxReviewDelay is how late a review may be before the service concludes that its process was paused.
const maxReviewDelay = 500 * time.Millisecond

// An outageWatch notices when the service could not hear its members, because its process was paused or its node was
// cut off from the cluster. Their silence in that time is no evidence against them.
type outageWatch struct {
	working time.Time // when the service last ran and could be reached
	excused time.Time // until when members may still be reconnecting after an outage
}

// mark records that the service runs and can be reached. It must be called at each such review.
func (w *outageWatch) mark(now time.Time) {
	w.excused = w.excusedUntil(now)
	w.working = now
}

// excusedUntil returns the earliest time from which a grace period may count. Clients pause between their attempts to
// connect for up to as long as an outage has lasted.
func (w *outageWatch) excusedUntil(now time.Time) time.Time {
	outage := now.Sub(w.working) - reviewInterval
	if outage <= maxReviewDelay {
		return w.excused
	}
	return later(w.excused, now.Add(min(outage, longOutage)))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
