package broker

import (
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/runtime/address"
)

// Send implements Broker.
func (b *Memory) Send(to address.Destination, m *Message) error {
	ts := b.tables()
	if ts.journal == nil {
		return ts.receive(to, m)
	}
	if err := b.disk.inRecord(ts, func() error { return ts.receive(to, m) }); err != nil {
		return err
	}
	return inDoubt(ts.journal.Sync())
}

// receive sets the arrival time of a client's message, sends it, and counts it.
func (ts *tables) receive(to address.Destination, m *Message) error {
	err := ts.send(to, stampArrival(m), newMessage)
	if err == nil {
		ts.received.Add(1)
	}
	return err
}

// send adds a message to a queue, or publishes it to a topic's subscriptions. It takes the broker's read lock, and does
// not wait for the journal.
func (ts *tables) send(to address.Destination, m *Message, how sendKind) error {
	ts.mu.RLock()
	addr, q, err := ts.addresses.lookup(to)
	if err != nil {
		ts.mu.RUnlock()
		if to.Temporary && how == newMessage {
			ts.dropAnswers(1)
			return nil
		}
		return err
	}
	if q != nil {
		ts.mu.RUnlock()
		return put(q, m, how)
	}
	match := ts.matchTopic(addr, m)
	body := newSharedBody()
	defer match.free()
	defer body.release(ts.resources)
	match.lockHistories()
	defer match.unlockHistories()
	if addr.rejects(m, match) {
		err = ErrNoAddress
	} else {
		var reserved int
		reserved, err = ts.admitPublish(addr, match, m, how)
		defer ts.budget.Release(budget.Messages, reserved)
	}
	if err == nil && m.Retain {
		err = ts.retained.set(ts.resources, addr, m, body, how != newMessage)
	}
	ts.mu.RUnlock()
	if err != nil {
		return err
	}
	return match.fanOut(ts.resources, m, body, how)
}

// dropAnswers counts messages to temporary addresses that have ended. Those are no error, or each caller that leaves
// early would fail the job of its worker.
func (ts *tables) dropAnswers(n int) { ts.drops.Add(drops.NoSubscribers, "a temporary destination", n) }

// rejects reports whether a Mandatory message must be refused because no subscription of this auto-created topic would
// keep it. A message that a subscriber's selector filtered out is not refused.
func (addr *addressState) rejects(m *Message, match *topicMatch) bool {
	return m.Mandatory && addr.autoCreated() && !match.filtered && !match.keeps()
}
