package broker

import (
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/runtime/address"
)

// Send implements Broker.
func (b *Memory) Send(to address.Destination, m *Message) error {
	if b.journal == nil {
		return b.receive(to, m)
	}
	if err := b.disk.inRecord(b, func() error { return b.receive(to, m) }); err != nil {
		return err
	}
	return inDoubt(b.journal.Sync())
}

// receive sets the arrival time of a client's message, sends it, and counts it.
func (b *Memory) receive(to address.Destination, m *Message) error {
	err := b.send(to, stamped(m), newMessage)
	if err == nil {
		b.received.Add(1)
	}
	return err
}

// send adds a message to a queue, or publishes it to a topic's subscriptions. It takes the broker's read lock, and does
// not wait for the journal.
func (b *Memory) send(to address.Destination, m *Message, how sendKind) error {
	b.mu.RLock()
	addr, q, err := b.addresses.lookup(to)
	if err != nil {
		b.mu.RUnlock()
		return err
	}
	if q != nil {
		b.mu.RUnlock()
		return put(q, m, how)
	}
	match := matchTopic(b, addr, m)
	body := newSharedBody()
	defer match.free()
	defer body.release(b)
	if addr.rejects(m, match) {
		err = ErrNoAddress
	} else {
		var reserved int
		reserved, err = admitPublish(b, addr, match, m, how)
		defer b.Budget.Release(budget.Messages, reserved)
	}
	if err == nil && m.Retain {
		err = b.retained.set(b, addr, m, body, how != newMessage)
	}
	b.mu.RUnlock()
	if err != nil {
		return err
	}
	return match.fanOut(b, m, body, how)
}

// rejects reports whether a Mandatory message must be refused because no subscription of this auto-created topic would
// keep it. A message that a subscriber's selector filtered out is not refused.
func (addr *addressState) rejects(m *Message, match *topicMatch) bool {
	return m.Mandatory && addr.autoCreated() && !match.filtered && !match.keeps()
}
