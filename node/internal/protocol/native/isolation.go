package native

import (
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/jobblame"
)

// When a client dies with several jobs, nobody knows which one killed it. They become suspects, and the next client
// gets each of them alone, so that another crash has one cause.

// firstIsolation is how long other jobs wait for a suspect. The wait must end, because the suspect may need them. It is
// four times as long after each further crash with an unknown cause.
const firstIsolation = 5 * time.Second

const aliveCheck = time.Second

// An isolation keeps a consumer's other deliveries away from a suspect. sessionSender.mu guards it.
type isolation struct {
	sender  *sessionSender
	suspect uint64      // the number of the latest suspect that was sent, until it is settled
	timer   *time.Timer // runs while a delivery waits
	waived  int         // the wait has ended for suspicions up to this one
}

// suspicionOf ignores one loss if the client has shown that it survives losses, as a phone does in each tunnel.
func (i *isolation) suspicionOf(d *broker.Delivery) int {
	if d == nil || i.sender.pull != nil || d.Suspicion() == 1 && i.sender.cons.survived {
		return 0
	}
	return d.Suspicion()
}

// isolates reports whether the next unsent delivery must wait. mu is held.
func (i *isolation) isolates(next *broker.Delivery) bool {
	s := i.sender
	if i.suspect == 0 && next.Suspicion() == 0 {
		return false
	}
	suspicion := max(i.suspicionOf(next), i.suspicionOf(s.pending[i.suspect]))
	if suspicion <= i.waived {
		return false
	}
	if s.sentCount() == 0 {
		s.cons.client.isolating.CompareAndSwap(nil, s)
		if s.cons.client.isolating.Load() == s {
			i.stopTimer()
			return false
		}
		s.retryLater() // another consumer of this client has a suspect
	}
	if i.timer == nil {
		i.timer = time.AfterFunc(firstIsolation<<(2*(suspicion-1)), func() {
			i.waiveIfAlive(suspicion, s.cons.client.requests.Load())
		})
	}
	return true
}

// waiveIfAlive ends the wait once the client has made a further request. If it has crashed, more deliveries would only
// hide the cause.
func (i *isolation) waiveIfAlive(suspicion int, requests uint32) {
	s := i.sender
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case i.timer == nil: // it was stopped
	case s.cons.client.requests.Load() == requests:
		i.timer.Stop()
		i.timer = time.AfterFunc(aliveCheck, func() { i.waiveIfAlive(suspicion, requests) })
	default:
		i.stopTimer()
		i.waived = max(i.waived, suspicion)
		s.send()
	}
}

// noteSettled ends an isolation whose suspect has gone. mu is held.
func (i *isolation) noteSettled() {
	s := i.sender
	if i.suspect == 0 && i.waived == 0 || s.pending[i.suspect] != nil {
		return
	}
	i.suspect = 0
	s.cons.client.isolating.CompareAndSwap(s, nil)
	if s.sentCount() == 0 {
		i.stopTimer()
		i.waived = 0
	}
}

func (i *isolation) stopTimer() {
	if i.timer != nil {
		i.timer.Stop()
		i.timer = nil
	}
}

// A company is the most that a client's other consumers were doing when it was lost.
type company uint8

const (
	noJobs company = iota
	otherJobs
	otherSuspects
)

// extraSuspects is how many deliveries are suspects beyond those that the client runs at once. The client may have
// finished them without the time to say so.
const extraSuspects = 64

// blameForLoss decides which of the unsettled jobs of a lost client count as failed. jobs are in the order of sending.
func (cons *consumer) blameForLoss(jobs []job) map[*broker.Delivery]jobblame.Blame {
	if len(jobs) == 0 {
		return nil
	}
	cons.noteCompany()
	first := jobs[0].Delivery
	alone := cons.company == noJobs || cons.company == otherJobs && first.Suspicion() > 0
	if len(jobs) == 1 && alone || first.Suspicion() == jobblame.MaxSuspicion {
		return map[*broker.Delivery]jobblame.Blame{first: jobblame.Blamed}
	}
	blames := map[*broker.Delivery]jobblame.Blame{}
	for _, j := range jobs[:min(len(jobs), cons.session.sent.concurrency+extraSuspects)] {
		blames[j.Delivery] = jobblame.Suspected
	}
	return blames
}

// noteCompany tells each of the client's consumers with jobs about the others, before the first of them ends.
func (cons *consumer) noteCompany() {
	if cons.company != noJobs {
		return
	}
	own := map[*consumer]company{cons: cons.session.isolation.company()}
	for _, other := range cons.client.consumers {
		if other.hasJobs() {
			own[other] = other.session.isolation.company()
		}
	}
	var counts [otherSuspects + 1]int
	for _, doing := range own {
		counts[doing]++
	}
	for each, doing := range own {
		counts[doing]--
		each.company = noJobs
		for _, others := range []company{otherJobs, otherSuspects} {
			if doing != noJobs && counts[others] > 0 {
				each.company = others
			}
		}
		counts[doing]++
	}
}

// company returns what this consumer is to the client's others.
func (i *isolation) company() company {
	s := i.sender
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.pending[i.suspect] != nil:
		return otherSuspects
	case s.sentCount() > 0:
		return otherJobs
	}
	return noJobs
}
