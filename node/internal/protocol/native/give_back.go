package native

import (
	"math"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/message"
)

// A consumer of a shared queue begins with a whole window, because its pace is unknown. If that turns out to be slow,
// it gives back what it has not begun, so that other consumers can run it.

// slowTime is how often a slow consumer is looked at. If it is idle, it gets a whole window for its next burst.
const slowTime = 10 * time.Second

// patience returns how long a delivery may wait for a handler: twice the work that a pace prefetches. It is 0 for a
// consumer that gives nothing back.
func (cons *consumer) patience() time.Duration {
	if !cons.givesBack {
		return 0
	}
	return 2 * (paceTime + 2*cons.roundTrip())
}

// prefetchReturns takes back the deliveries that a slow consumer has not begun. sessionSender.mu guards it.
type prefetchReturns struct {
	sender        *sessionSender
	watchesUnsent bool
}

// giveBack returns all deliveries but the running ones. The client skips the numbers up to r.Through, including those
// that are still on their way, so none overtakes a returned one.
func (g *prefetchReturns) giveBack(r *message.DestinationRequest) {
	s := g.sender
	if !s.cons.givesBack || r.Epoch != s.cons.epoch {
		return
	}
	running := setOf(r.Running)
	g.takeBack(func() (taken []*broker.Delivery) {
		if r.Through <= s.number { // the request is a repeat
			return nil
		}
		taken = g.takeUnsent()
		for _, j := range s.sentJobs() {
			if !running[j.number] {
				taken = append(taken, j.Delivery)
				delete(s.pending, j.number)
				s.sent.count(j.Message, -1)
			}
		}
		s.number = r.Through
		s.isolation.noteSettled()
		return taken
	})
}

// watchUnsent gives back the deliveries that wait too long at the node, because of their size or a suspect. The client
// cannot know of them. mu is held.
func (g *prefetchReturns) watchUnsent() {
	s := g.sender
	if !s.cons.givesBack || g.watchesUnsent {
		return
	}
	g.watchesUnsent = true
	last := s.unsent[len(s.unsent)-1]
	g.after(s.cons.patience(), func() {
		g.takeBack(func() []*broker.Delivery {
			g.watchesUnsent = false
			waited := len(s.unsent) > 0 && s.unsent[0] <= last
			if waited && !s.cons.client.away.Load() { // an absent client's groups are free, and would lose their order
				return g.takeUnsent()
			}
			s.send()
			return nil
		})
	})
}

// takeUnsent needs mu.
func (g *prefetchReturns) takeUnsent() (taken []*broker.Delivery) {
	s := g.sender
	for _, n := range s.unsent {
		taken = append(taken, s.pending[n])
		delete(s.pending, n)
	}
	s.unsent = nil
	return taken
}

// takeBack returns the deliveries that choose removes, and shrinks the window. choose runs with mu held.
func (g *prefetchReturns) takeBack(choose func() []*broker.Delivery) {
	s := g.sender
	s.cons.settling.Lock()
	defer s.cons.settling.Unlock()
	revoked := s.cons.source.Revoke(math.MaxInt)
	s.mu.Lock()
	s.credit -= revoked
	taken := choose()
	if len(taken) > 0 {
		g.slowDown()
	}
	s.mu.Unlock()
	s.cons.source.GiveBack(taken)
	s.proceed()
}

// slowDown needs mu.
func (g *prefetchReturns) slowDown() {
	p := g.sender.cons.pace
	if !p.slow {
		g.after(slowTime, g.reviewPace)
	}
	p.slowDown()
	g.sender.cons.window = p.window()
}

func (g *prefetchReturns) reviewPace() {
	s := g.sender
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) > 0 {
		g.after(slowTime, g.reviewPace)
		return
	}
	s.cons.pace.slow = false
	s.cons.window = s.cons.pace.window()
	s.grantLater()
}

// after runs a task in the client's task queue, unless the consumer has ended or is closing by then.
func (g *prefetchReturns) after(delay time.Duration, task func()) {
	cons := g.sender.cons
	time.AfterFunc(delay, func() {
		cons.service.schedule(cons.client.runtime, func() {
			if cons.client.consumers[cons.to] == cons && !cons.closing.Load() {
				task()
			}
		})
	})
}
