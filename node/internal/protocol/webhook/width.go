package webhook

import "time"

// The time for which a width is kept before one more request is tried.
const (
	shortestHold = 250 * time.Millisecond
	longestHold  = 20 * time.Second
)

// A width finds how many requests an endpoint accepts at once. The zero value has no limit.
type width struct {
	limit   int
	widenAt time.Time
	hold    time.Duration
	widened bool // and nothing was refused since
	taken   int  // since it was widened
	reopens bool // a request was refused alone, so the limit is only a precaution
}

// widenIfDue allows one more request when the hold is over.
func (w *width) widenIfDue(concurrency int, now time.Time) {
	if w.limit > 0 && !now.Before(w.widenAt) {
		if w.widened {
			w.hold = max(w.hold/4, shortestHold)
		}
		w.limit++
		w.widened, w.taken = true, 0
		w.widenAt = now.Add(w.hold)
	}
	if w.limit >= concurrency {
		*w = width{}
	}
}

func (w *width) accepted() {
	if w.reopens {
		w.limit = min(2*w.limit, maxConcurrency)
	}
	w.taken++
	if w.widened && w.taken > 2*w.limit { // a limit would have refused the further request by now
		w.widened, w.hold = false, shortestHold
	}
}

// explains reports whether the other requests in flight may be the cause of a refusal, and then allows no more.
func (w *width) explains(others int, now time.Time) bool {
	if others == 0 {
		*w = width{limit: 1, widenAt: now.Add(shortestHold), hold: shortestHold, reopens: true}
		return false
	}
	if w.widened {
		w.hold *= 2
	}
	w.hold = min(max(w.hold, shortestHold), longestHold)
	w.limit = others
	w.widened, w.reopens = false, false
	w.widenAt = now.Add(w.hold)
	return true
}
