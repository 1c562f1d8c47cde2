package amqp

import (
	"time"

	"github.com/hyroute/hyroute/node/broker"
)

const (
	fullQueueTimeout = 10 * time.Second
	fullQueueRetry   = time.Second // needed because a queue signals room only once it has plenty
)

// An operation is a send or a commit that may find a queue full.
type operation struct {
	cost int // bytes charged to the memory budget while the operation waits
	try  func() error
	done func(error)
}

// A backlog runs the operations of one link in order, and holds them while a queue is full. The link then runs out of
// credit, which slows the producer without blocking the connection's consumers.
type backlog struct {
	connection *connection
	waiting    fifo[operation]
	since      time.Time // when the backlog last made progress
	closed     bool
}

func (b *backlog) empty() bool { return b.waiting.len() == 0 }

func (b *backlog) add(o operation) {
	if err := b.connection.account.Reserve(o.cost); err != nil {
		o.done(err)
		return
	}
	b.waiting.push(o)
	if b.waiting.len() == 1 {
		b.since = time.Now()
		b.connection.backlogs[b] = true
		b.run()
	}
}

func (b *backlog) run() {
	for !b.empty() {
		err := b.connection.source.Denied()
		if err == nil {
			err = b.waiting.first().try()
		}
		if room := broker.Room(err); room != nil && !b.closed && time.Since(b.since) < fullQueueTimeout {
			go b.await(room)
			return
		}
		if err == nil {
			b.since = time.Now()
		}
		o := b.waiting.pop()
		b.connection.account.Release(o.cost)
		o.done(err)
	}
	delete(b.connection.backlogs, b)
}

func (b *backlog) await(room <-chan struct{}) {
	select {
	case <-room:
	case <-time.After(fullQueueRetry):
	}
	b.connection.mailbox.post(b.run)
}

// close tries each waiting operation once more, and fails those whose queue is still full.
func (b *backlog) close() {
	b.closed = true
	b.run()
}
