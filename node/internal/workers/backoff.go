package workers

import (
	"math/rand/v2"
	"time"
)

const (
	firstRetry = 50 * time.Millisecond
	maxRetry   = 5 * time.Second
	retryFor   = 15 * time.Second // how long dialling continues after an object was last needed

	// A listening object is dialled for much longer. Each pause is a part of its outage so far.
	listenerRetryFor = 7 * 24 * time.Hour
	maxListenerRetry = 15 * time.Minute
	pausesPerOutage  = 4
	// An object closes its socket when onStart fails, so one that closes it later than this had been working.
	slowestStart = 2 * time.Minute
)

// A backoff chooses the pauses between the dials of one object.
type backoff struct {
	pause       time.Duration
	outageStart time.Time
	lastBusy    time.Time // the last traffic on a connection that the object did not close itself
}

func newBackoff() *backoff { return &backoff{pause: firstRetry, outageStart: time.Now()} }

// disconnected records a connection that has just ended, and reports whether it has lasted so long that the object had
// been working. An object closes its socket after each failure of its onStart.
func (b *backoff) disconnected(start, lastTraffic time.Time, closedByObject bool) (worked bool) {
	// An object that was disconnected during traffic may have stored messages to send. A handshake alone does not count
	// as traffic, or an object that always fails would be dialled forever.
	if !closedByObject && lastTraffic.Sub(start) > 5*firstRetry {
		b.pause = firstRetry
		b.lastBusy = lastTraffic
	}
	connected := time.Since(start)
	worked = connected > slowestStart || !closedByObject && connected > retryFor
	if worked {
		b.pause = firstRetry
		b.outageStart = time.Now()
	}
	return worked
}

func (b *backoff) wasBusy() bool { return time.Since(b.lastBusy) <= retryFor }

func (b *backoff) forgetTraffic() { b.lastBusy = time.Time{} }

func (b *backoff) outage() time.Duration { return time.Since(b.outageStart) }

// next returns the pause before the next dial, and a further one for an object that no message waits for.
func (b *backoff) next() (pause, ifUnwanted time.Duration) {
	if b.pause == maxRetry {
		ifUnwanted = min(b.outage()/pausesPerOutage, maxListenerRetry)
	}
	pause = b.pause
	b.pause = min(2*pause, maxRetry)
	return jitter(pause), jitter(ifUnwanted)
}

func jitter(pause time.Duration) time.Duration { return pause/2 + rand.N(pause/2+1) }
