package session

import "github.com/hyroute/hyroute/runtime/address"

// sharedLimits is the ratio of a session's total limits to the limits for one receiving address.
const sharedLimits = 4

// overtakeAfter is how long, in ms, a listener must be stalled before responses pass the messages that wait for it.
const overtakeAfter = 100

// flowControl limits queued and unacknowledged messages per receiving address, so that a stalled listener holds up only
// its own messages. All fields except overtakeAt can be derived from the session's messages; see recount.
type flowControl struct {
	receivers  map[receiverKey]*receiver
	last       *receiver // the last result of receiverOf; stays in receivers even while unused
	unacked    int       // window cost of the unacknowledged messages of all receivers
	blocked    int       // how many messages at the head of the queue are known to face a full window
	overtakeAt uint64    // when responses may pass blocked messages; 0: no response is waiting
}

// receiverKey is a receiving address. Responses are counted apart from other messages, because they wait for no
// listener.
type receiverKey struct {
	to       address.Address
	response bool
}

// receiver counts the queued and unacknowledged messages for one receiverKey.
type receiver struct {
	key          receiverKey
	queued       int // messages
	small, large int // queued bytes, counted apart so that a large message leaves room for small ones
	unacked      int // window cost of the unacknowledged messages
}

func (r *receiver) queuedBytes(n *Numbers, size int) *int {
	if size > n.QueueBytes/4 {
		return &r.large
	}
	return &r.small
}

// admits reports whether the receiver's share of the queue has room for a message.
func (r *receiver) admits(n *Numbers, size int) bool {
	bytes := *r.queuedBytes(n, size)
	return r.queued < n.QueueLength && (bytes == 0 || bytes+size <= n.QueueBytes)
}

func (f *flowControl) receiverOf(m *Message) *receiver {
	key := receiverKey{m.To, m.Response}
	previous := f.last
	if previous != nil && previous.key == key {
		return previous
	}
	if f.receivers == nil {
		f.receivers = map[receiverKey]*receiver{}
	}
	f.last = f.receivers[key]
	if f.last == nil {
		f.last = &receiver{key: key}
		f.receivers[key] = f.last
	}
	if previous != nil {
		f.forgetUnused(previous)
	}
	return f.last
}

func (f *flowControl) forgetUnused(r *receiver) {
	if r != f.last && r.queued == 0 && r.unacked == 0 {
		delete(f.receivers, r.key)
	}
}

func (f *flowControl) queued(n *Numbers, m *message) {
	m.receiver.queued++
	*m.receiver.queuedBytes(n, m.Size) += m.Size
}

// unqueued records that m left the queue from index i.
func (f *flowControl) unqueued(n *Numbers, m *message, i int) {
	m.receiver.queued--
	*m.receiver.queuedBytes(n, m.Size) -= m.Size
	if i < f.blocked {
		f.blocked--
	}
	f.forgetUnused(m.receiver)
}

// sent charges m to its receiver's window. The charge stays if m expires, because the peer may still hold the message.
func (f *flowControl) sent(m *message) {
	m.receiver.unacked += m.Size + chunkCost
	f.unacked += m.Size + chunkCost
}

func (f *flowControl) acknowledged(m *message, window int, now uint64) {
	r := m.receiver
	if r.unacked > window {
		f.blocked = 0
		if now < f.overtakeAt {
			f.overtakeAt = 0
		}
	}
	r.unacked -= m.Size + chunkCost
	f.unacked -= m.Size + chunkCost
	f.forgetUnused(r)
}

// next returns the index of the first queued message whose receiver has room, or -1.
func (f *flowControl) next(queue, sent []*message, window int, seen, now uint64) int {
	if r := queue[0].receiver; r.unacked <= window {
		return 0
	} else if r.queued == len(queue) {
		return -1
	}
	for i := f.blocked; i < len(queue); i++ {
		switch m := queue[i]; {
		case m.receiver.unacked > window:
			if i == f.blocked {
				f.blocked++
			}
		case !m.Response:
			return i
		default:
			overtakes := f.tryOvertake(m, sent, window, seen, now)
			if overtakes {
				return i
			}
		}
	}
	return -1
}

// tryOvertake reports whether response m may pass the queued messages to its address. It may pass them only if their
// listener is stalled, because that listener may be waiting for m. The first try starts the wait that shows a stall.
func (f *flowControl) tryOvertake(m *message, sent []*message, window int, seen, now uint64) bool {
	r := f.receivers[receiverKey{to: m.To}]
	switch {
	case r == nil || r.queued == 0 || r.unacked <= window:
		return true
	case f.overtakeAt == 0:
		for i := len(sent) - 1; i >= 0 && sent[i].end > seen; i-- {
			if sent[i].receiver == r {
				return false // the path is slow, not the listener
			}
		}
		f.overtakeAt = now + overtakeAfter
	}
	return now >= f.overtakeAt
}

// recount derives the counters from a session's messages.
func (f *flowControl) recount(n *Numbers, outstanding []*message, part *message, queue []*message) {
	*f = flowControl{overtakeAt: f.overtakeAt}
	if part != nil {
		outstanding = append(outstanding[:len(outstanding):len(outstanding)], part)
	}
	for _, m := range outstanding {
		m.receiver = f.receiverOf(&m.Message)
		f.sent(m)
	}
	for _, m := range queue {
		m.receiver = f.receiverOf(&m.Message)
		f.queued(n, m)
	}
}

// windowChanged makes next look at the blocked messages again.
func (f *flowControl) windowChanged() { f.blocked = 0 }
