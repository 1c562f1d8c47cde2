package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// sendQueue holds outgoing messages that wait in one place (see holder), in the order of posting.
type sendQueue struct {
	messages []*message
	bytes    int
	quota    quota
	changes  snapshot.Sublist
}

func (q *sendQueue) empty() bool { return len(q.messages) == 0 }

// full reports whether there is no room for m.
func (q *sendQueue) full(m *message, n *Numbers) bool {
	switch count, bytes := len(q.messages), q.bytes+m.size; {
	case count == 0, count < n.Waiting && bytes <= n.WaitingBytes: // no address can be at its limit
		return false
	case count >= totalWaitingFactor*n.Waiting, bytes > totalBytesFactor*n.WaitingBytes:
		return true
	}
	q.quota.begin(n, q.messages)
	return !q.quota.allows(m)
}

func (q *sendQueue) add(m *message) {
	q.bytes += m.size
	q.quota.count(m, +1)
	i := len(q.messages)
	for i > 0 && q.messages[i-1].id > m.id {
		i--
	}
	q.changes.Remove(i, len(q.messages)) // they count as appended after m
	q.messages = append(q.messages, nil)
	copy(q.messages[i+1:], q.messages[i:])
	q.messages[i] = m
}

// remove deletes m from the queue. It never overwrites the backing array, so a caller may remove messages while it
// ranges over the result of list.
func (q *sendQueue) remove(m *message) {
	for i, queued := range q.messages {
		if queued != m {
			continue
		}
		q.bytes -= m.size
		q.quota.count(m, -1)
		q.changes.Remove(i, i+1)
		if i == 0 { // the usual case: the oldest expires first
			q.messages = q.messages[1:]
		} else {
			q.messages = append(q.messages[:i:i], q.messages[i+1:]...)
		}
		return
	}
}

func (q *sendQueue) list() []*message { return q.messages }

// take empties the queue and returns its messages.
func (q *sendQueue) take() []*message {
	messages := q.messages
	*q = sendQueue{}
	return messages
}

// appendFor appends to list the queued messages that are addressed to an entity.
func (q *sendQueue) appendFor(list []*message, entity address.Address) []*message {
	for _, m := range q.messages {
		if m.to.Entity() == entity {
			list = append(list, m)
		}
	}
	return list
}

func (q *sendQueue) snapshot(c *snapshot.Codec, o *outbox, h holder) {
	messages := q.messages
	snapshot.LongSlice(c, &q.changes, &messages, func(m **message) {
		o.snapshotRef(c, m)
		if *m == nil {
			c.Fail(errReference)
		} else if c.Reading() {
			q.add(*m)
			(*m).restoreHolder(h)
		}
	})
}

// arrivalQueue holds incoming session messages that cannot be delivered yet. Session windows bound its size.
type arrivalQueue struct {
	arrivals []*arrival
	changes  snapshot.Sublist
}

func (q *arrivalQueue) list() []*arrival { return q.arrivals }

// add appends a copy of a, because the inbox reuses the original.
func (q *arrivalQueue) add(a *arrival) {
	kept := *a
	q.arrivals = append(q.arrivals, &kept)
}

// take empties the queue and returns its messages.
func (q *arrivalQueue) take() []*arrival {
	all := q.arrivals
	*q = arrivalQueue{}
	return all
}

// dropSession removes the messages of one session and has the host free their chunks.
func (q *arrivalQueue) dropSession(v *env, id uint64) {
	kept := q.arrivals[:0]
	for _, a := range q.arrivals {
		if a.Receipt.Session == id {
			v.emit(&Drop{Session: id, First: a.First, Last: a.Last})
			q.changes.Remove(len(kept), len(kept)+1)
		} else {
			kept = append(kept, a)
		}
	}
	q.arrivals = kept
}

func (q *arrivalQueue) snapshot(c *snapshot.Codec) {
	snapshot.LongSlice(c, &q.changes, &q.arrivals, func(element **arrival) {
		if c.Reading() {
			*element = new(arrival)
		}
		a := *element
		snapshotReceipt(c, &a.Receipt)
		snapshotNumbers(c, &a.First, &a.Last)
		snapshotAddresses(c, &a.Peer, &a.From, &a.To)
		c.Bool(&a.Direct)
		snapshotUser(c, &a.User)
	})
}

func snapshotUser(c *snapshot.Codec, user *string) {
	if c.Since(11) {
		c.String(user)
	}
}
