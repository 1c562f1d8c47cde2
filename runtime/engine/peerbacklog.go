package engine

import "github.com/hyroute/hyroute/runtime/resolver"

// peerBacklog holds the messages to one peer that must not enter a session yet. Either the policy makes them wait for a
// direct connection, or they would overtake earlier messages.
type peerBacklog struct {
	conn       *peerConn
	queue      sendQueue
	awaitsConn bool // at least one message waits for the direct connection
	timedOut   bool // the wait for the current connection attempt has timed out
}

// hold queues a message that must wait, or rejects it if the queue is full. It returns false if the message need not
// wait.
func (b *peerBacklog) hold(m *message, r *resolver.Route) bool {
	t := b.conn.table
	switch {
	case b.hasFlowOf(m), t.flights.wouldOvertake(m.to.Entity(), r):
	case r.Wait && !b.conn.usable():
		b.conn.connectFor(m, r)
		if b.timedOut || !b.conn.expected() {
			return false
		}
		b.awaitsConn = true
	default:
		return false
	}
	if b.queue.full(m, &t.numbers) {
		m.reject("too-many", false)
		return true
	}
	b.queue.add(m)
	b.changed()
	m.waitIn(b, min(m.deadline, t.now+t.numbers.Connect), "expired")
	return true
}

// hasFlowOf reports whether the backlog holds a message with the same sender and recipient as m.
func (b *peerBacklog) hasFlowOf(m *message) bool {
	queued := b.queue.list()
	for i := len(queued) - 1; i >= 0; i-- {
		if queued[i].from == m.from && queued[i].to == m.to {
			return true
		}
	}
	return false
}

// stopWaiting lets the held messages use the relay, because the direct connection is taking too long.
func (b *peerBacklog) stopWaiting() {
	b.timedOut = true
	b.release()
}

// release routes all held messages again, in order.
func (b *peerBacklog) release() {
	messages := b.queue.take()
	b.changed()
	b.awaitsConn = false
	for _, m := range messages {
		m.resume()
	}
}

func (b *peerBacklog) remove(m *message) {
	b.queue.remove(m)
	b.changed()
}

// changed marks the connection, and updates peerTable.holding.
func (b *peerBacklog) changed() {
	b.conn.mark()
	if b.queue.empty() {
		delete(b.conn.table.holding, b.conn.peer)
	} else {
		b.conn.table.holding[b.conn.peer] = b.conn
	}
}
