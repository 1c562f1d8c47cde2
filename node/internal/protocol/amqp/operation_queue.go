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
	cost  int      // bytes charged to the memory budget while the operation waits
	hosts []string // the peer nodes that try waits for; with any, it runs as a peer task
	try   func() error
	done  func(error)
}

// An operationQueue runs the operations of one link in order, and holds them while a queue is full. The link then runs
// out of credit, which slows the producer without blocking the connection's consumers.
type operationQueue struct {
	connection *connection
	waiting    fifo[operation]
	since      time.Time // when the queue last made progress
	closed     bool
	atPeer     bool // the first operation is a peer task that has not finished
}

func (q *operationQueue) empty() bool { return q.waiting.len() == 0 }

func (q *operationQueue) add(o operation) {
	if err := q.connection.account.Reserve(o.cost); err != nil {
		o.done(err)
		return
	}
	q.waiting.push(o)
	if q.waiting.len() == 1 {
		q.since = time.Now()
		q.connection.blocked[q] = true
		q.run()
	}
}

func (q *operationQueue) run() {
	for !q.empty() {
		if q.atPeer {
			return
		}
		if hosts := q.waiting.first().hosts; len(hosts) > 0 {
			q.atPeer = true
			q.connection.peers.add(hosts, 0, q.runAtPeer)
			return
		}
		finished := q.attempt(q.connection.source.Denied())
		if !finished {
			return
		}
	}
	delete(q.connection.blocked, q)
}

func (q *operationQueue) runAtPeer(refused error) {
	finished := q.attempt(refused)
	q.atPeer = false
	if finished {
		q.run()
	}
}

// attempt tries the first operation, or fails it with err if that is set. It returns false if the operation waits for
// room.
func (q *operationQueue) attempt(err error) (finished bool) {
	if err == nil {
		err = q.waiting.first().try()
	}
	if room := broker.Room(err); room != nil && !q.closed && time.Since(q.since) < fullQueueTimeout {
		go q.await(room)
		return false
	}
	if err == nil {
		q.since = time.Now()
	}
	o := q.waiting.pop()
	q.connection.account.Release(o.cost)
	o.done(err)
	return true
}

func (q *operationQueue) await(room <-chan struct{}) {
	select {
	case <-room:
	case <-time.After(fullQueueRetry):
	}
	q.connection.mailbox.post(q.run)
}

// close tries each waiting operation once more, and fails those whose queue is still full.
func (q *operationQueue) close() {
	q.closed = true
	q.run()
}
