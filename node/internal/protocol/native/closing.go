package native

import (
	"cmp"
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/jobblame"
	"github.com/hyroute/hyroute/runtime/message"
)

// A job is an unsettled delivery of a shared queue or a durable subscription, with its number.
type job struct {
	*broker.Delivery
	number uint64
}

// hasJobs reports whether the consumer's messages outlast it, and its client runs their handlers.
func (cons *consumer) hasJobs() bool {
	return (cons.shared || cons.durable) && cons.session != nil && cons.session.pull == nil
}

// close ends a consumer at its client's request. On a shared queue or a durable subscription that is not being deleted,
// the deliveries that the client is still processing stay with the client until they are settled.
func (c *client) close(cons *consumer, request *message.DestinationRequest) {
	if request.Crashed && cons.hasJobs() {
		c.drop(cons)
		return
	}
	forget := request.Durable != "" && cons.durable
	cons.sender().assumeReceipts()
	if cons.session != nil {
		kept := cons.session.keep(setOf(append(request.Running, request.Delivery)))
		if kept && !forget && cons.hasJobs() {
			return
		}
	}
	c.drop(cons)
	if forget {
		cons.queue.Delete()
	}
}

func setOf(numbers []uint64) map[uint64]bool {
	set := make(map[uint64]bool, len(numbers))
	for _, number := range numbers {
		set[number] = true
	}
	return set
}

// keep starts closing the consumer: it stops new deliveries, and returns all pending ones except those that the client
// is still processing. It reports whether any of those is still pending.
func (s *sessionSender) keep(running map[uint64]bool) bool {
	s.cons.closing.Store(true)
	s.cons.source.Retire()
	var rest []*broker.Delivery
	s.mu.Lock()
	s.unsent = nil
	s.sent = workload{concurrency: s.sent.concurrency}
	for _, j := range s.sentJobs() {
		if running[j.number] {
			s.sent.count(j.Message, 1)
		} else {
			rest = append(rest, j.Delivery)
			delete(s.pending, j.number)
		}
	}
	s.isolation.noteSettled()
	left := len(s.pending)
	s.mu.Unlock()
	for _, d := range rest {
		d.Return(false)
	}
	s.cons.source.Retire()
	return left > 0
}

// finishClosing ends a closing consumer whose last job is settled.
func (s *sessionSender) finishClosing() {
	s.mu.Lock()
	left := len(s.pending)
	s.mu.Unlock()
	if left == 0 {
		s.cons.client.drop(s.cons)
	} else {
		s.cons.source.Retire()
	}
}

// sentJobs returns the deliveries that the client has and has not settled, oldest first. mu is held.
func (s *sessionSender) sentJobs() []job {
	var jobs []job
	for number := range s.pending {
		if d := s.sentDelivery(number); d != nil {
			jobs = append(jobs, job{d, number})
		}
	}
	place := func(j job) uint64 {
		if j.number <= s.cons.epoch || j.number > s.number { // it was adopted
			return 0
		}
		return j.number
	}
	slices.SortFunc(jobs, func(a, b job) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.number, b.number))
	})
	return jobs
}

// judgeJobs decides, for a consumer that ends, which of its unsettled messages count as failed. The client has either
// left and named those that it has begun, or is lost.
func (cons *consumer) judgeJobs() map[*broker.Delivery]jobblame.Blame {
	cons.session.mu.Lock()
	jobs := cons.session.sentJobs()
	cons.session.mu.Unlock()
	if cons.interrupted == nil {
		for _, j := range jobs {
			key := newClaimKey(cons.client.runtime, cons.client.login.User(), j.number)
			cons.service.lostJobs.add(key, j.Delivery.Claim())
		}
		return cons.blameForLoss(jobs)
	}
	blames := map[*broker.Delivery]jobblame.Blame{}
	for _, j := range jobs {
		if cons.interrupted[j.number] {
			blames[j.Delivery] = jobblame.Blamed
		} else {
			j.Unseen()
		}
	}
	return blames
}
