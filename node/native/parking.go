package native

import (
	"cmp"
	"time"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/broker"
)

// defaultSubscriptionExpiry covers two minutes offline, and the client's pause before its next dial.
const defaultSubscriptionExpiry = 150 * time.Second

// A parking is the state of a plain subscription that waits for its client beyond the grace period. It collects
// messages, but counts against no limit that could refuse anyone (see broker.SetAbsent).
type parking struct {
	expiry *graceTimer
}

// depart parks the plain subscriptions of a client that has been away since the given time, and ends all else.
func (s *Service) depart(c *client, since time.Time) {
	if c.departed {
		return
	}
	c.departed = true
	for _, cons := range c.consumers {
		if cons.plain && cons.parked == nil {
			cons.park(since)
		}
		if cons.parked == nil {
			c.drop(cons)
		}
	}
	s.releaseRest(c)
	s.leaveIfEmpty(c)
	c.recheck.request()
}

// leaveIfEmpty forgets a departed client whose last subscription has ended.
func (s *Service) leaveIfEmpty(c *client) {
	if c.departed && len(c.consumers) == 0 {
		s.leave(c)
	}
}

func (cons *consumer) park(since time.Time) {
	s := cons.service
	supported := broker.SetAbsent(cons.queue, true)
	if !supported {
		return
	}
	expiry := cmp.Or(s.Resolver.Limits().SubscriptionExpiry, defaultSubscriptionExpiry)
	cons.parked = &parking{}
	cons.parked.expiry = s.afterGrace(cons.client.runtime, since, expiry, cons.lost)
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
	exists := broker.SetAbsent(cons.queue, cons.observes)
	if !exists {
		c.drop(cons)
		return false, nil
	}
	cons.parked.expiry.stop()
	cons.parked = nil
	c.lanes.take(cons.service.Budget)
	return true, nil
}
