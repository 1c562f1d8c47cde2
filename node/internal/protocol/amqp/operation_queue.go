package amqp

import (
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/backpressure"
)

// An operation is a send or a commit that may find a queue full.
type operation struct {
	cost  int      // bytes charged to the memory budget while the operation waits
	hosts []string // the peer nodes that try waits for; with any, it runs as a peer task
	paced traffic  // what counts against the rate limits before the first try
	try   func() error
	done  func(error)
}

// traffic is an amount that rate limits count.
type traffic struct{ messages, bytes int }

// An operationQueue runs the operations of one link in order, and holds them at a rate limit or a full queue. The link
// then runs out of credit, which slows the producer without blocking the connection's consumers.
type operationQueue struct {
	connection *connection
	waiting    fifo[operation]
	room       backpressure.Wait // renewed when an operation succeeds
	turn       *time.Timer       // set from the first operation's reservation at the rate limits until its turn
	reserved   traffic           // for that turn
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
		q.room = backpressure.Begin(time.Time{}, backpressure.Patience)
		q.connection.blocked[q] = true
		q.run()
	}
}

func (q *operationQueue) run() {
	for !q.empty() {
		if q.atPeer || q.turn != nil || q.awaitsTurn() {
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

// awaitsTurn counts the first operation against the rate limits, and reports whether it has to wait for them.
func (q *operationQueue) awaitsTurn() bool {
	o := q.waiting.first()
	if o.paced.messages == 0 {
		return false
	}
	longest := backpressure.NoDeadline
	if q.closed {
		longest = 0
	}
	delay, err := q.connection.login.Reserve(o.paced.messages, o.paced.bytes, longest)
	if err != nil {
		o.hosts = nil
		o.try = func() error { return err }
	}
	q.reserved, o.paced = o.paced, traffic{}
	if delay > 0 {
		q.turn = time.AfterFunc(delay, func() {
			q.connection.mailbox.post(func() {
				q.turn = nil
				q.run()
			})
		})
	}
	return delay > 0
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
	if !q.closed && q.room.GoesOn(err) {
		go q.await(broker.Room(err))
		return false
	}
	if err == nil {
		q.room = backpressure.Begin(time.Time{}, backpressure.Patience)
	}
	o := q.waiting.pop()
	q.connection.account.Release(o.cost)
	o.done(err)
	return true
}

func (q *operationQueue) await(room <-chan struct{}) {
	select {
	case <-room:
	case <-time.After(backpressure.Poll):
	}
	q.connection.mailbox.post(q.run)
}

// close tries each waiting operation once more, and fails those that would have to wait again.
func (q *operationQueue) close() {
	q.closed = true
	if q.turn != nil {
		q.turn.Stop()
		q.turn = nil
		q.connection.login.Refund(q.reserved.messages, q.reserved.bytes)
		q.waiting.first().paced = q.reserved
	}
	q.run()
}
