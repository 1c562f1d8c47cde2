package native

import (
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/internal/lag"
	"github.com/hyroute/hyroute/node/internal/topics"
	"github.com/hyroute/hyroute/runtime/address"
)

// A parking is the state of a non-durable subscription, or of a temporary queue's consumer, that waits for its client
// beyond the grace period. Its queue collects messages, but counts against no limit that could refuse anyone (see
// broker.Queue.SetAbsent).
type parking struct {
	expiry *lag.Timer
}

// depart parks the temporary queues of a client that has been away since the given time, and the non-durable
// subscriptions that it cannot resume from a history. It ends all else.
func (s *Service) depart(c *client, since time.Time) {
	if c.departed {
		return
	}
	c.departed = true
	for _, cons := range c.consumers {
		if cons.parked == nil && cons.reading.canResume() {
			cons.reading.leave(since)
		} else if (cons.plain || cons.ofTemporaryQueue) && cons.parked == nil {
			cons.park(since)
		}
		if cons.parked == nil || cons.closing.Load() { // a closing consumer is never renewed
			c.drop(cons)
		}
	}
	s.parkTemporaries(c, since)
	c.lanes.release(s.Budget)
	s.leaveIfEmpty(c)
	c.recheck.request()
}

// leaveIfEmpty forgets a departed client whose last subscription or temporary queue has ended.
func (s *Service) leaveIfEmpty(c *client) {
	if c.departed && c.subscriptions() == 0 {
		s.leave(c)
	}
}

func (cons *consumer) park(since time.Time) {
	s := cons.service
	if !cons.queue.SetAbsent(true) {
		return
	}
	cons.parked = &parking{}
	cons.parked.expiry = s.afterGrace(cons.client.runtime, since, topics.Expiry(s.Resolver), cons.lost)
	cons.release()
}

// unpark gives a subscription back to its client. After an error it stays parked. It is closed if it has ended
// meanwhile.
func (cons *consumer) unpark(login *auth.Login) (intact bool, err error) {
	c := cons.client
	release, err := login.Subscribe(c.subscriptions() - 1)
	if err != nil {
		return false, err
	}
	cons.release = release
	exists := cons.queue.SetAbsent(cons.observes)
	if !exists {
		c.drop(cons)
		return false, nil
	}
	cons.parked.expiry.Stop()
	cons.parked = nil
	c.lanes.take(cons.lane, cons.service.Budget)
	return true, nil
}

// parkTemporaries turns a client's temporary queues into caches, and deletes its other temporary addresses.
func (s *Service) parkTemporaries(c *client, since time.Time) {
	s.changeTemporaries(c, func(d *temporary) (kept bool) {
		d.release()
		d.release = func() {}
		return s.setAbsent(d.Destination, true)
	})
	if len(c.temporaries) == 0 {
		return
	}
	c.temporariesEnd = s.afterGrace(c.runtime, since, topics.Expiry(s.Resolver), func() {
		c.temporariesEnd = nil
		s.deleteTemporaries(c, func(temporary) bool { return true })
		s.leaveIfEmpty(c)
	})
}

// unparkTemporaries gives its temporary queues back to a client that has returned. It deletes those that a
// subscription limit refuses, which their consumers learn when they are renewed.
func (s *Service) unparkTemporaries(c *client) {
	if c.temporariesEnd == nil {
		return
	}
	c.temporariesEnd.Stop()
	c.temporariesEnd = nil
	s.changeTemporaries(c, func(d *temporary) (kept bool) {
		release, err := c.login.Load().Subscribe(c.subscriptions() - 1)
		if err != nil {
			return false
		}
		d.release = release
		return s.setAbsent(d.Destination, false)
	})
}

// changeTemporaries applies change to each temporary address, and deletes those that it does not keep.
func (s *Service) changeTemporaries(c *client, change func(*temporary) (kept bool)) {
	ended := map[address.Destination]bool{}
	for i := range c.temporaries {
		d := &c.temporaries[i]
		ended[d.Destination] = !change(d)
	}
	s.deleteTemporaries(c, func(d temporary) bool { return ended[d.Destination] })
}

// setAbsent is broker.Queue.SetAbsent for a temporary address. It reports false for a topic.
func (s *Service) setAbsent(d address.Destination, absent bool) bool {
	if d.Routing != address.Anycast {
		return false
	}
	queue, err := s.Broker.Queue(d)
	return err == nil && queue.SetAbsent(absent)
}
