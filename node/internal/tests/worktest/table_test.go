package worktest

import (
	"time"

	"github.com/hyroute/hyroute/node/broker"
)

// dimensions are the things that a broker can have many of. Each fill adds n of one.
var dimensions = []struct {
	name string
	fill func(s *site, n int)
}{
	{"paused groups", func(s *site, n int) {
		s.setRetryPause(longWait)
		for range n {
			s.failThrice(s.job(broker.Message{Group: s.newName()}))
		}
		s.setRetryPause(settings.Rest)
		s.setAside()
	}},
	{"stuck groups", func(s *site, n int) { // the retry of each runs, and another message waits behind it
		for range n {
			group := s.newName()
			s.job(broker.Message{Group: group}).Return(true)
			s.take(s.worker)
			s.send(jobs, broker.Message{Group: group})
		}
		s.setAside()
	}},
	{"backlog", func(s *site, n int) {
		for range n {
			s.send(jobs, broker.Message{Expires: time.Now().Add(longWait)})
		}
	}},
	{"last values", func(s *site, n int) {
		for range n {
			s.send(jobs, broker.Message{LastValue: s.newName()})
		}
	}},
	{"waiting retries", func(s *site, n int) {
		for range n {
			s.job(broker.Message{}).ReturnAfter(true, longWait)
		}
	}},
	{"consumers", func(s *site, n int) { // each is busy with a job
		for range n {
			s.send(jobs, broker.Message{})
			s.take(s.consume(s.queue))
		}
	}},
	{"subscriptions", func(s *site, n int) {
		for range n {
			q, err := s.Subscription(broker.ID{}, settings)
			s.check(err)
			s.check(q.TryBind(broker.Binding{Filter: "news." + s.newName() + ".#", Pattern: true}))
		}
	}},
	{"retained values", func(s *site, n int) {
		for range n {
			at := topic("state." + s.newName())
			s.create(at)
			s.send(at, broker.Message{Retain: true})
		}
	}},
	{"delayed messages", func(s *site, n int) {
		for range n {
			delayed := broker.Message{DeliverAt: broker.DeliveryTime(longWait.Milliseconds())}
			s.send(jobs, delayed)
			s.send(topic("news"), delayed)
			s.send(topic("news"), broker.Message{})
			s.take(s.subscriber).Accept()
		}
	}},
}

// operations each leave the site about as they find it.
var operations = []struct {
	name   string
	run    func(s *site)
	visits []string // the dimensions of which it has to look at each one
}{
	{name: "publish", run: func(s *site) {
		for range 1000 { // enough for the history to drop what is not needed
			s.send(topic("news"), broker.Message{})
			s.take(s.subscriber).Accept()
		}
	}},
	{name: "send, deliver, accept", run: func(s *site) { s.job(broker.Message{}).Accept() }},
	{name: "the same in a group", run: func(s *site) { s.urgentJob(s.newName()).Accept() }},
	{name: "fail and retry", run: func(s *site) {
		s.urgentJob("").ReturnAfter(true, time.Millisecond)
		pass(time.Millisecond)
		s.take(s.worker).Accept()
	}},
	{name: "pause a group", run: func(s *site) {
		s.failThrice(s.urgentJob(s.newName()))
		pass(settings.Rest)
		s.take(s.worker).Accept()
	}},
	{name: "make a dead letter", run: func(s *site) { s.urgentJob("").Reject() }},
	{name: "give back", visits: []string{"stuck groups"}, run: func(s *site) { // it looks at what the worker holds
		s.worker.GiveBack([]*broker.Delivery{s.urgentJob(s.newName())})
		s.take(s.worker).Accept()
	}},
	{name: "claim a lost job", run: func(s *site) {
		d := s.urgentJob(s.newName())
		claim := d.Claim()
		d.Return(false)
		claim.Accept()
	}},
	{name: "replace a last value", run: func(s *site) {
		s.send(jobs, urgent(broker.Message{LastValue: "v"}))
		s.job(urgent(broker.Message{LastValue: "v"})).Accept()
	}},
	{name: "a delay ends", run: func(s *site) {
		s.send(jobs, urgent(broker.Message{DeliverAt: broker.DeliveryTime(1)}))
		pass(2 * time.Millisecond)
		s.take(s.worker).Accept()
	}},
	{name: "a message expires", run: func(s *site) {
		s.send(jobs, urgent(broker.Message{Expires: time.Now().Add(time.Millisecond)}))
		pass(time.Millisecond)
		_, _, err := s.Peek(jobs, 1) // drops what has expired
		s.check(err)
	}},
	{name: "consume and close", run: func(s *site) { s.consume(s.queue).Close() }},
	{name: "subscribe and leave", run: func(s *site) {
		s.Retained("news.*", true)
		_, leave := s.subscribe("news")
		leave()
	}},
	{name: "retain and replace", run: func(s *site) {
		s.create(topic("state.mine"))
		s.send(topic("state.mine"), broker.Message{Retain: true})
		s.Retained("state.mine", false)
	}},
	{name: "browse a page", run: func(s *site) {
		_, err := s.queue.Page(new(broker.Position), nil, 20)
		s.check(err)
	}},
	{name: "a queue's statistics", visits: []string{"consumers"}, run: func(s *site) {
		_, err := s.Inspect(broker.QueueName{At: jobs})
		s.check(err)
	}},
	{name: "all statistics", visits: []string{"subscriptions"}, run: func(s *site) { s.Stats() }},
	{name: "sweep", visits: []string{"subscriptions", "retained values"}, run: func(s *site) { s.Sweep() }},
}
