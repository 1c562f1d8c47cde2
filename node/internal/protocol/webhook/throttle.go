package webhook

import (
	"cmp"
	"math"
	"time"
)

const (
	firstPause    = 100 * time.Millisecond
	probePatience = 500 * time.Millisecond
	lastPause     = 5 * time.Second
	// longStreak is the number of consecutive failures, of any status, after which a webhook slows down. Otherwise an
	// endpoint that fails fast would be sent the whole backlog, which would then wait in memory for its retries.
	longStreak = 32
	// shortestOutage is the time of nothing but refusals beyond which they say nothing about the endpoint's rate.
	shortestOutage = 5 * time.Second
)

// A throttle decides when a request may start. It keeps to the rate and the concurrency that the endpoint accepts, and
// pauses while that is down or refuses everything. Any other failure may be caused by one message, which must not delay
// the rest.
type throttle struct {
	pace  pace
	width width

	until       time.Time     // no request starts before this
	pause       time.Duration // the latest backoff; while it is not 0, one request at a time probes the endpoint
	probe       *job          // that request, while it runs
	nextProbe   time.Time     // unless that ends sooner
	asked       time.Time     // the end of a Retry-After
	repeated    bool          // the latest answer refused a message that had been refused before
	unreachable bool          // the cause of the pause
	failures    int           // in a row
	refusals    int           // in a row
	uncounted   int           // those of them that the width has explained so far
	refusedAt   time.Time     // the first of those
	// The endpoint took quota requests between its last two outages, and has taken some since. If that was a limit for
	// each minute or hour, requests that meet it one at a time waste only one.
	quota, taken int
}

// limit returns how many requests may be in flight now, and when that changes without an answer. The time may be past.
func (t *throttle) limit(concurrency, running int, now time.Time) (limit int, changes time.Time) {
	switch {
	case now.Before(t.until):
		return 0, t.until
	case t.probe != nil && t.unreachable:
		return 0, now
	case t.probe != nil && now.Before(t.nextProbe):
		return 0, t.nextProbe
	case t.probing():
		return min(running+1, concurrency), now
	case now.Before(t.pace.next):
		return 0, t.pace.next
	case t.quota > 0 && t.taken <= t.quota && t.taken+running >= t.quota:
		return 1, now
	}
	return cmp.Or(t.width.limit, concurrency), t.width.widenAt
}

func (t *throttle) probing() bool { return t.pause > 0 }

// offerNew ends a pause that only messages which were refused before have caused. A new one may fare better.
func (t *throttle) offerNew() {
	if t.repeated {
		t.repeated = false
		t.until = t.asked
	}
}

func (t *throttle) started(j *job, now time.Time) {
	t.pace.started(now)
	if t.probing() {
		t.probe = j
		t.nextProbe = now.Add(min(t.pause, probePatience)) // its message may be one that the endpoint is slow with
	}
	j.probes = t.probing()
}

func (t *throttle) ended(j *job) {
	if t.probe == j {
		t.probe = nil
	}
}

// note takes the outcome of a request. others is the number that are still in flight, and usual the share that
// is usually refused.
func (t *throttle) note(j *job, others int, usual float64, now time.Time) {
	o := j.outcome
	t.ended(j)
	escalates := j.probes || !t.probing() // otherwise the request began before the current pause
	t.unreachable = o.result == Unreachable
	t.repeated = o.refused && j.record.count > 1
	switch {
	case o.result == Unreachable:
		t.backOff(escalates, now)
	case o.refused:
		t.noteRefusal(escalates, others, usual, now)
		if o.retryAfter > 0 {
			t.pause = max(t.pause, firstPause)
			t.wait(o.retryAfter, now)
			t.asked = t.until
		}
	default:
		t.noteAnswer(o, now)
	}
}

func (t *throttle) noteRefusal(escalates bool, others int, usual float64, now time.Time) {
	if t.refusals == 0 {
		t.refusedAt = now
	}
	t.refusals++
	t.uncounted++
	if t.width.explains(others, now) {
		return
	}
	t.pace.refused(t.uncounted)
	t.uncounted = 0
	if byChance := math.Pow(min(usual, 0.8), float64(t.refusals)); t.refusals > 1 && byChance < 0.02 {
		t.backOff(escalates, now)
	}
}

func (t *throttle) noteAnswer(o outcome, now time.Time) {
	outage := now.Sub(t.refusedAt) - o.took
	if t.refusals > 0 && t.probing() && outage >= max(shortestOutage, 4*t.pace.interval()) {
		t.pace.restart(outage)
		t.quota, t.taken = t.taken, 0
	}
	t.pace.accepted()
	t.width.accepted()
	t.taken++
	t.pause, t.probe, t.refusals, t.uncounted = 0, nil, 0, 0
	if o.result == Delivered {
		t.failures = 0
		return
	}
	t.failures++
	if t.failures > 2 { // what an endpoint refuses while it fails says nothing about its limits
		t.pace.beginRound()
		t.width = width{}
	}
	if o.overloaded {
		t.wait(max(firstPause, o.retryAfter), now)
	} else if t.failures >= longStreak {
		t.wait(firstPause, now)
	}
}

func (t *throttle) backOff(escalates bool, now time.Time) {
	if escalates {
		t.pause = min(max(2*t.pause, firstPause), lastPause)
		t.wait(t.pause, now)
	}
}

func (t *throttle) wait(d time.Duration, now time.Time) {
	if end := now.Add(d); end.After(t.until) {
		t.until = end
	}
}
