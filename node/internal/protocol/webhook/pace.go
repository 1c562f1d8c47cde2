package webhook

import (
	"math"
	"time"
)

const (
	// A round ends when it has had that many answers, and has been busy for that long.
	roundAnswers = 10
	roundTime    = time.Second

	firstGrowth   = 0.02 // of the rate, after a round without refusals; it doubles with each further one
	lowestRate    = 0.1
	unlimitedRate = 10_000
	rampFactor    = 4 // of the rate, for each answer after an outage
	timerSlack    = 5 * time.Millisecond

	noisyGrowth = 0.25 // the least growth while there is noise, so that it outweighs the cuts by chance
	noiseCuts   = 4    // without two calm rounds in a row; they show noise
)

// A pace finds the rate of requests that an endpoint accepts. After a round with refusals it is the rate that was
// accepted, and after any other it grows. The zero value has no limit.
type pace struct {
	rate     float64   // requests a second; 0 for any
	next     time.Time // when the next request may start
	settling bool      // the rate was cut, and the refusals until the next answer are still due to the former one
	ramping  bool      // the endpoint is back from an outage, and has refused nothing since

	round        tally
	busy         time.Duration // of the round; time without work says nothing about the endpoint
	calm         int           // rounds in a row without a cut
	calmAccepted float64       // in those
	calmTime     time.Duration
	lastCalm     float64 // the rate of the previous round, if that was one of them
	beforeCut    float64 // the highest rate that a cut has set since the last calm rounds
	cuts         int     // since those rounds
	sinceCut     tally   // the answers since that one
	// noise is the share of requests that the endpoint refuses at any rate. Slowing down for those would never end.
	noise float64
}

type tally struct{ accepted, refused float64 }

func (t tally) share() float64 { return t.refused / (t.accepted + t.refused) }

func (p *pace) interval() time.Duration {
	if p.rate == 0 {
		return 0
	}
	return time.Duration(float64(time.Second) / p.rate)
}

func (p *pace) started(now time.Time) {
	if now.Sub(p.next) > timerSlack {
		p.next = now
	}
	p.next = p.next.Add(p.interval())
}

// skip leaves out one request.
func (p *pace) skip(now time.Time) {
	p.started(now)
	p.discount()
}

// discount takes the time of one request out of the round, because that has said nothing about the endpoint.
func (p *pace) discount() { p.busy -= p.interval() }

func (p *pace) refused(requests int) {
	p.round.refused += float64(requests)
	if p.lastCalm > 0 && p.noise == 0 { // it has grown too far; the average of those rounds leaves out a burst allowance
		average := p.calmAccepted / p.calmTime.Seconds()
		p.sinceCut.refused++
		p.cut(min(max(average, 0.6*p.lastCalm), 0.95*p.lastCalm))
		p.settling = true
	}
	if p.ramping && p.noise == 0 {
		p.ramping = false
		p.rate = max(p.rate/rampFactor, lowestRate)
	}
}

func (p *pace) accepted() {
	if p.ramping {
		p.grow(rampFactor)
	}
	if p.ramping || p.settling {
		p.settling = false
		p.beginRound()
		return
	}
	p.round.accepted++
	if p.round.accepted+p.round.refused < roundAnswers || p.busy < roundTime {
		return
	}
	p.sinceCut.accepted += p.round.accepted
	p.sinceCut.refused += p.round.refused
	if p.round.share() <= p.noise+2*math.Sqrt(p.noise*(1-p.noise)/roundAnswers) { // two standard deviations
		p.speedUp()
	} else {
		p.cut(0.95 * p.round.accepted / p.busy.Seconds() / (1 - p.noise))
	}
	p.beginRound()
}

func (p *pace) beginRound() { p.round, p.busy = tally{}, 0 }

// restart follows a time in which the endpoint has refused everything.
func (p *pace) restart(outage time.Duration) {
	rate := max(1/outage.Seconds(), lowestRate)
	*p = pace{rate: rate, ramping: true, noise: p.noise, beforeCut: p.beforeCut, cuts: p.cuts}
}

func (p *pace) grow(factor float64) {
	p.rate *= factor
	if p.rate > unlimitedRate {
		p.rate, p.ramping = 0, false
	}
}

func (p *pace) speedUp() {
	p.lastCalm = p.rate
	growth := min(firstGrowth*math.Exp2(float64(p.calm)), 1)
	if p.noise > 0 {
		growth = max(growth, noisyGrowth)
	}
	p.grow(1 + growth)
	p.calm++
	p.calmAccepted += p.round.accepted
	p.calmTime += p.busy
	if p.calm >= 2 {
		p.beforeCut, p.cuts = 0, 0
	}
	p.noise *= 0.98 // so that a limit which has taken its place is found
	if p.round.refused == 0 {
		p.noise *= 0.8
	}
	if p.noise < 0.03 {
		p.noise = 0
	}
}

func (p *pace) cut(rate float64) {
	p.cuts++
	p.noise *= 0.7
	p.calm, p.calmAccepted, p.calmTime, p.lastCalm = 0, 0, 0, 0
	if p.cuts >= noiseCuts && rate < p.beforeCut/2 {
		p.noise = p.sinceCut.share()
		p.rate, p.beforeCut, p.cuts = 2*p.beforeCut, 0, 0
		return
	}
	p.rate = max(rate, lowestRate)
	if p.rate > p.beforeCut {
		p.beforeCut, p.sinceCut = p.rate, tally{}
	}
}
