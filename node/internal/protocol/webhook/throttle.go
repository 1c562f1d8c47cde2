package webhook

import "time"

const (
	firstPause = 100 * time.Millisecond
	lastPause  = 5 * time.Second
	// longStreak is the number of consecutive failures, of any status, after which a webhook slows down. Otherwise an
	// endpoint that fails fast would be sent the whole backlog, which would then wait in memory for its retries.
	longStreak = 32
)

// A throttle backs off from an endpoint that is down or overloaded. Only a failure to connect makes the pauses grow.
// Any other failure may be caused by one message, which must not delay the rest.
type throttle struct {
	until  time.Time     // no request starts before this
	pause  time.Duration // the latest backoff; 0 unless the endpoint is unreachable
	streak int
}

// limit returns how many requests may be in flight now.
func (t *throttle) limit(concurrency int, now time.Time) int {
	switch {
	case now.Before(t.until):
		return 0
	case t.probing():
		return 1
	}
	return concurrency
}

func (t *throttle) probing() bool { return t.pause > 0 }

func (t *throttle) note(o outcome, now time.Time) {
	var wait time.Duration
	switch o.result {
	case Delivered:
		t.pause = 0
		t.streak = 0
	case Failed:
		t.pause = 0
		t.streak++
		if o.overloaded {
			wait = max(firstPause, o.retryAfter)
		} else if t.streak >= longStreak {
			wait = firstPause
		}
	case Unreachable:
		if !t.probing() || !now.Before(t.until) { // otherwise the request began before the current pause
			t.pause = min(max(2*t.pause, firstPause), lastPause)
			wait = t.pause
		}
	}
	if end := now.Add(wait); end.After(t.until) {
		t.until = end
	}
}
