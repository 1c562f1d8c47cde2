package parallel

import (
	"math"
	"time"
)

// Rates are in bytes per second.
const (
	roundLength  = 500 * time.Millisecond
	roundBytes   = 256 << 10               // a round lasts twice as long while it has moved less
	warmUp       = 2500 * time.Millisecond // a lone connection first overshoots, and then repairs its losses
	trialLength  = 4 * time.Second
	risingFactor = 1.2    // a rate that grows by more from round to round has not settled
	minRate      = 32_000 // less is a large message now and then, not a transfer
	fastEnough   = 10_000_000
	firstCount   = 8    // fewer new connections do not reliably beat one that has opened its congestion window
	minGain      = 0.15 // for each doubling of the connections
	keptShare    = 0.9  // of the rate, for fewer connections to count as enough
	firstPause   = 5 * time.Second
	maxPause     = 640 * time.Second
)

// level is a number of connections and the rate that they reached.
type level struct {
	count int
	rate  float64
}

// Trials decides how many connections a transfer has. It tries another number, and goes back if that was no
// improvement. The zero value is ready for Begin.
type Trials struct {
	since      time.Time // when the transfer began or the number of connections was changed
	roundStart time.Time
	bytes      int
	lastRate   float64
	before     *level // set during a trial
	triesFewer bool
	trying     bool
	pause      time.Duration // after the last failed trial; 0 if one has succeeded since
	notBefore  time.Time
}

// Moved counts bytes of bulk data that the connections moved.
func (t *Trials) Moved(size int) { t.bytes += size }

// Begin starts to measure a new transfer. The pause after a failed trial goes on.
func (t *Trials) Begin(now time.Time) {
	t.trying = t.notBefore.Sub(now) <= warmUp
	if t.trying {
		t.notBefore = now.Add(warmUp)
	}
	t.restart(now, nil)
}

// Trying reports whether more connections may soon raise the rate.
func (t *Trials) Trying() bool { return t.trying }

// Wanted returns how many connections there should be, where there are count. Call it several times in a second.
func (t *Trials) Wanted(count, limit int, now time.Time) int {
	overdue := now.Sub(t.since) >= trialLength
	rate, ok := t.settledRate(now, overdue)
	if !ok {
		return count
	}
	before := t.before
	switch {
	case before == nil:
		return t.tryMore(level{count, rate}, limit, now)
	case t.triesFewer:
		if rate >= keptShare*before.rate {
			return t.tryFewer(level{count, before.rate}, now)
		}
	case count <= before.count:
		// No new connection stayed, as when they meet a full link. Some of the old ones may then be needless too.
		return t.tryFewer(level{count, before.rate}, now)
	case rate >= before.rate*(1+minGain*math.Log2(float64(count)/float64(before.count))):
		t.pause = 0
		return t.tryMore(level{count, rate}, limit, now)
	}
	if overdue {
		return t.stayAt(before.count, now)
	}
	return count
}

// settledRate ends a round if it is time. It returns the mean rate of the last two, unless the rate is still rising.
func (t *Trials) settledRate(now time.Time, overdue bool) (mean float64, ok bool) {
	length := roundLength
	if t.bytes < roundBytes {
		length *= 2
	}
	elapsed := now.Sub(t.roundStart)
	if elapsed < length {
		return 0, false
	}
	rate := float64(t.bytes) / elapsed.Seconds()
	previous := t.lastRate
	t.roundStart = now
	t.bytes = 0
	t.lastRate = rate
	return (rate + previous) / 2, rate <= risingFactor*previous || overdue
}

func (t *Trials) tryMore(l level, limit int, now time.Time) int {
	t.before = nil
	if l.count >= limit || l.rate < minRate || l.rate >= fastEnough {
		t.trying = false
		return l.count
	}
	if now.Before(t.notBefore) {
		return l.count
	}
	t.trying = true
	t.restart(now, &l)
	return min(max(2*l.count, firstCount), limit)
}

func (t *Trials) tryFewer(l level, now time.Time) int {
	if l.count == 1 {
		return t.stayAt(1, now)
	}
	t.restart(now, &l)
	t.triesFewer = true
	return l.count / 2
}

func (t *Trials) stayAt(count int, now time.Time) int {
	t.trying = false
	t.pause = min(max(4*t.pause, firstPause), maxPause)
	t.notBefore = now.Add(t.pause)
	t.restart(now, nil)
	return count
}

func (t *Trials) restart(now time.Time, before *level) {
	t.since = now
	t.roundStart = now
	t.bytes = 0
	t.lastRate = 0
	t.before = before
	t.triesFewer = false
}
