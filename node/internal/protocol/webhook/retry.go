package webhook

import (
	"math/rand/v2"
	"time"
)

const (
	// firstRetry is the pause after a message's first failure. The pause doubles up to maxRetryFactor times this value,
	// so ten attempts take over five minutes; the broker's own backoff would use them up in 13 s.
	firstRetry     = time.Second
	maxRetryFactor = 100
	// leastRetry keeps a redeliveryDelay of 0 from repeating a refused request without a pause.
	leastRetry = 10 * time.Millisecond
	// The pause of a message that has met a busy endpoint begins at busyRetry, and doubles only a few times.
	busyRetry     = 250 * time.Millisecond
	busyDoublings = 4
	// leastAbsence is the shortest time for which a refused message makes way for a probe.
	leastAbsence = 2 * lastPause
)

// finish settles a job whose request has ended, or delays it.
func (dp *dispatcher) finish(j *job) {
	dp.running--
	dp.repeating -= min(j.record.count, 1)
	dp.sending -= j.sendingSize()
	now := time.Now()
	if j.outcome.refused {
		dp.finishRefused(j, now)
		return
	}
	dp.throttle.note(j, dp.running, dp.judge.refusalRate(), now)
	switch j.outcome.result {
	case Delivered:
		dp.judge.delivered(&j.record, now)
		dp.release(j)
		j.Accept()
	case Unreachable: // like the absence of a consumer, this does not count as an attempt
		dp.giveBack(j, false)
	case Failed:
		dp.fail(j, now)
	}
}

// fail counts an attempt.
func (dp *dispatcher) fail(j *job, now time.Time) {
	dp.explain(j)
	first, configured := dp.firstRetry(j)
	pause := j.retryPause(first, j.Attempt)
	if j.Attempt == dp.attempts(j) { // the message becomes a dead letter
		pause = 0
	}
	if j.Message.OrderKey() == "" {
		least := pause
		if configured { // the broker applies the configured delay itself
			least = j.outcome.retryAfter
		}
		if j.ReturnAfter(true, least) {
			return
		}
	}
	dp.delayed[j] = now.Add(pause)
}

// finishRefused keeps a job for another request, which is no further attempt, unless its message is at fault.
func (dp *dispatcher) finishRefused(j *job, now time.Time) {
	verdict := dp.judge.refused(&j.record, !dp.hasRefused(), now)
	if verdict == endpointBusy {
		dp.throttle.note(j, dp.running, dp.judge.refusalRate(), now)
	} else {
		dp.throttle.ended(j)
		dp.throttle.pace.discount()
	}
	crowds := len(dp.delayed) >= maxHeld/2 || len(j.Message.Body) > maxReadyBytes/maxHeld
	switch attempts := dp.attempts(j); {
	case verdict == messageAtFault && attempts <= 0 && crowds: // it can wait for ever, but only in the queue
		j.outcome.refused = false
		dp.fail(j, now)
	case verdict == messageAtFault && attempts > 0 && j.Attempt-1+j.record.count >= attempts:
		dp.explain(j)
		dp.release(j)
		j.Seen()
		j.Reject()
	case dp.isCrowded(j) && j.ReturnAfter(false, max(leastAbsence, now.Sub(dp.throttle.refusedAt)/8)):
	default:
		j.owedGap = j.record.count > 1
		dp.delayed[j] = now.Add(dp.refusalPause(j, verdict))
	}
}

// isCrowded reports whether keeping one more refused job would leave no room to probe with a new message. A run of bad
// messages would then look like an outage for ever. Such a job waits in the queue, and longer the longer the refusals
// last, so that the probes reach ever further.
func (dp *dispatcher) isCrowded(j *job) bool {
	full := len(dp.delayed)+1 >= maxHeld || dp.refusedBytes()+j.sendingSize() >= maxReadyBytes
	return full && dp.throttle.probing()
}

func (dp *dispatcher) refusedBytes() (bytes int) {
	for j := range dp.delayed {
		if j.outcome.refused {
			bytes += j.sendingSize()
		}
	}
	return bytes
}

// refusalPause returns the time before a refused job's next request.
func (dp *dispatcher) refusalPause(j *job, v verdict) time.Duration {
	var pause time.Duration
	if v == endpointBusy { // the throttle spares the endpoint
		pause = j.retryPause(busyRetry, min(j.record.count, busyDoublings+1))
	} else {
		first, _ := dp.firstRetry(j)
		pause = j.retryPause(min(max(first, leastRetry), firstRetry), j.record.count)
	}
	if j.outcome.retryAfter > 0 { // other messages go first, or this one could pause them again and again
		pause += firstRetry
	}
	return pause
}

// hasRefused reports whether a job waits after a refusal, or has been sent again after one.
func (dp *dispatcher) hasRefused() bool {
	for j := range dp.delayed {
		if j.outcome.refused {
			return true
		}
	}
	return dp.repeating > 0
}

func (dp *dispatcher) explain(j *job) {
	j.Explain("webhook " + dp.config.name + ": " + j.outcome.cause)
}

func (dp *dispatcher) attempts(j *job) int {
	return dp.hook.Resolver.Settings(j.Message.To.Name).Attempts
}

// firstRetry returns the pause after a job's first failure, and whether that is a configured redeliveryDelay.
func (dp *dispatcher) firstRetry(j *job) (pause time.Duration, configured bool) {
	name := j.Message.To.Name
	if dp.hook.Resolver.SetsRedeliveryDelay(name) {
		return dp.hook.Resolver.Settings(name).Rest, true
	}
	return firstRetry, false
}

// retryPause returns the time before the next request after some have failed.
func (j *job) retryPause(first time.Duration, failed int) time.Duration {
	pause := first * time.Duration(min(1<<min(failed-1, 16), maxRetryFactor))
	return max(pause+rand.N(pause/8+1), j.outcome.retryAfter)
}
