package webhook

import (
	"math"
	"time"
)

const (
	// A message is at fault when a sound one would be refused so often with a chance below convictionChance. It is
	// suspected below suspicionChance.
	convictionChance = 1e-9
	suspicionChance  = 0.011
	leastRefusalRate = 0.01

	ratingMemory    = 32 // deliveries
	maxRatedRefusal = 16 // of one delivery, so that an outage is soon forgotten
	// shortestTrial lets the sound messages that were refused with a suspect arrive, and so count in the rating.
	shortestTrial = 5 * time.Second

	// Without further deliveries, a suspect is at fault only after a limit of the endpoint has had time to lift. That is
	// longer if no delivery began after its refusal, because it may then have been the first beyond the limit.
	quietAfterOvertaking = 15 * time.Second
	quietAfterOverlap    = 65 * time.Second
)

// A record has the refusals of one message. Its moments are values of judge.moment.
type record struct {
	began      uint64    // its latest request
	firstBegan uint64    // its first request that was refused
	refused    uint64    // its first refusal, or the first since it was last overtaken
	firstAt    time.Time // of its first refusal
	count      int
	overtaken  int // the refusals after which another message was sent and delivered
}

// A judge tells a message that its endpoint always refuses from one that meets a busy endpoint. Only the deliveries of
// other messages are evidence, so an outage convicts none.
type judge struct {
	moment uint64 // counts the starts and ends of requests

	deliveredBegan, deliveredEnded uint64 // the latest of any delivery
	deliveredAt                    time.Time
	outageSign                     uint64 // the latest refusal of a message that was not suspected
	recent                         tally  // the requests of the messages that were delivered in the end
}

func (jd *judge) started(r *record) {
	jd.moment++
	r.began = jd.moment
}

func (jd *judge) delivered(r *record, now time.Time) {
	jd.moment++
	jd.deliveredBegan = max(jd.deliveredBegan, r.began)
	jd.deliveredEnded = jd.moment
	jd.deliveredAt = now
	const kept = 1 - 1.0/ratingMemory
	jd.recent = tally{kept*jd.recent.accepted + 1, kept*jd.recent.refused + float64(min(r.count, maxRatedRefusal))}
}

// chance returns how likely a sound message is to be refused so many times.
func (jd *judge) chance(refusals int) float64 {
	if jd.recent.accepted == 0 {
		return 1
	}
	return math.Pow(jd.refusalRate(), float64(refusals))
}

// refusalRate returns the share of requests that were refused of the messages that were recently delivered.
func (jd *judge) refusalRate() float64 {
	return max(jd.recent.refused/max(jd.recent.accepted+jd.recent.refused, 1), leastRefusalRate)
}

// A verdict says what a refusal is put down to.
type verdict uint8

const (
	endpointBusy verdict = iota
	messageSuspected
	messageAtFault
)

// refused takes a refusal. alone says that no other message waits after one.
func (jd *judge) refused(r *record, alone bool, now time.Time) verdict {
	jd.moment++
	if r.count == 0 {
		r.firstBegan, r.refused, r.firstAt = r.began, jd.moment, now
	} else if jd.deliveredBegan > r.refused {
		r.overtaken++
		r.refused = jd.moment
	}
	othersRefused := !alone && jd.outageSign > jd.deliveredBegan
	r.count++

	evidence := r.overtaken
	quiet := now.Sub(jd.deliveredAt)
	if alone && jd.deliveredEnded > r.firstBegan && quiet >= quietAfterOverlap {
		evidence = max(evidence, 1)
	}
	switch {
	case jd.chance(r.overtaken) < convictionChance && now.Sub(r.firstAt) >= shortestTrial:
		return messageAtFault
	case jd.chance(evidence) >= suspicionChance:
		jd.outageSign = jd.moment
		return endpointBusy
	case !othersRefused && jd.chance(r.count) < convictionChance && quiet >= quietAfterOvertaking:
		return messageAtFault
	}
	return messageSuspected
}
