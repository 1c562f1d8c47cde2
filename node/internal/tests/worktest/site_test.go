package worktest

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

const longWait = 24 * time.Hour

var (
	jobs     = address.Destination{Routing: address.Anycast, Name: "jobs", Parameters: "last-value=true"}
	dead     = address.Destination{Routing: address.Anycast, Name: "dead"}
	settings = broker.Settings{Rest: time.Millisecond, DeadLetter: dead}
)

func topic(name string) address.Destination {
	return address.Destination{Routing: address.Multicast, Name: name}
}

// A client is a consumer with what it has received.
type client struct {
	broker.Consumer
	has []*broker.Delivery
}

func (c *client) Deliver(d *broker.Delivery) { c.has = append(c.has, d) }

// A site is a broker with the queue jobs and its worker, and the topic news with a subscriber that has positions.
type site struct {
	*broker.Memory
	t          *testing.T
	queue      broker.Queue
	worker     *client
	subscriber *client
	names      int
}

func newSite(t *testing.T) *site {
	s := &site{Memory: &broker.Memory{Budget: budget.New(1 << 30), Drops: drops.New(nil)}, t: t}
	s.Configure(func(string) broker.Settings { return settings })
	s.create(jobs)
	s.create(topic("news"))
	var err error
	s.queue, err = s.Queue(jobs)
	s.check(err)
	s.worker = s.consume(s.queue)
	var leave func()
	s.subscriber, leave = s.subscribe("news")
	t.Cleanup(leave)
	return s
}

func (s *site) check(err error) {
	s.t.Helper()
	testbed.Check(s.t, err)
}

func (s *site) newName() string {
	s.names++
	return strconv.Itoa(s.names)
}

func (s *site) create(at address.Destination) {
	s.check(s.Create(broker.Address{Destination: at, Settings: settings}))
}

func (s *site) consume(q broker.Queue) *client {
	c := &client{}
	var err error
	c.Consumer, err = q.Consume(c, broker.ConsumerOptions{RetriesAlone: true})
	s.check(err)
	return c
}

// subscribe does what a node does for a non-durable subscription.
func (s *site) subscribe(name string) (c *client, leave func()) {
	hold, err := s.HoldHistory(name, false, "")
	s.check(err)
	q, err := s.Subscription(broker.ID{}, settings)
	s.check(err)
	cursor, err := hold.Collect(q, broker.Binding{Filter: name, QoS: 1}, true, func() {})
	s.check(err)
	c = s.consume(q)
	cursor.Start(nil, 0)
	return c, func() {
		c.Close()
		hold.Release()
	}
}

func (s *site) send(to address.Destination, m broker.Message) {
	m.To, m.QoS, m.Body = to, 1, []byte("x")
	s.check(s.Send(to, &m))
}

// take gives a client credit for one message, which must come.
func (s *site) take(c *client) *broker.Delivery {
	s.t.Helper()
	c.Grant(1)
	if len(c.has) != 1 {
		s.t.Fatalf("%d messages came, want 1", len(c.has))
	}
	d := c.has[0]
	c.has = c.has[:0]
	return d
}

// job sends a message, and returns the worker's next delivery.
func (s *site) job(m broker.Message) *broker.Delivery {
	s.send(jobs, m)
	return s.take(s.worker)
}

// urgent returns a message that overtakes a backlog.
func urgent(m broker.Message) broker.Message {
	m.SetPriority(broker.MaxPriority)
	return m
}

func (s *site) urgentJob(group string) *broker.Delivery {
	return s.job(urgent(broker.Message{Group: group}))
}

// failThrice fails the worker's delivery until its retry has to wait.
func (s *site) failThrice(d *broker.Delivery) {
	for range 2 {
		d.Return(true)
		d = s.take(s.worker)
	}
	d.Return(true)
}

func (s *site) setRetryPause(pause time.Duration) {
	changed := settings
	changed.Rest = pause
	s.Configure(func(string) broker.Settings { return changed })
}

// setAside lets the queue look at all waiting messages, none of which the worker can take.
func (s *site) setAside() {
	s.worker.Grant(1)
	s.worker.Revoke(1)
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}
