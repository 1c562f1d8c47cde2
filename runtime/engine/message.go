package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// envelope holds the addresses and options that the sender gave a message. It never changes, and every part may read
// it.
type envelope struct {
	msg        uint64 // the host's message ID
	from, to   address.Address
	size       int
	lane       string
	deadline   uint64 // absolute time
	sliding    uint64 // length of a sliding deadline in ms; 0 if the deadline is fixed
	preference Wish
	response   bool
	lazy       bool
	automatic  bool
}

// message is a message that was posted in this runtime. Its fields belong to the send path (outbox, router and
// flightTable). Other parts may queue a message for a while, and then resume or reject it.
type message struct {
	// The timer runs until the delivery deadline. Once the message is settled, it limits the wait for a response or for
	// a late arrival. The timer's ID gives the order of posting.
	timer
	envelope
	outbox *outbox

	holder        holder // where the message is queued; nil if it is not
	timeoutReason string // error code to report if the deadline passes during the wait
	answerWithin  uint64 // response timeout in ms; 0 if no response is expected
	delivery      uint64 // delivery ID while a local listener has the message, otherwise 0

	peer          address.Address // runtime whose session has the message; zero if no session has it
	answerFrom    address.Address // runtime that got the message, if its deadline is sliding
	flight        *flight         // in-flight counters that include the message
	policyVersion uint64          // policy version under which the message was routed
	moves         int             // how often the message has followed its recipient to another runtime
	pathSet       pathSet

	plain     bool // travels as JSON, outside any session
	answered  bool // the final response arrived before the message was settled
	settled   bool
	late      bool // expired in flight, and may still arrive
	lookedUp  bool // has waited for a registry lookup
	redeliver bool // a listener of the previous run had the message; the next listener at its address gets it again
	inDoubt   bool // may have been delivered at the recipient's previous runtime
	verified  bool // the previous run checked that the sender is local
}

// holder is a place where outgoing messages wait: a lookup, a nodeConn, a peerBacklog or a prompt.
type holder interface{ remove(m *message) }

func (m *message) mark() { m.outbox.changes.Mark(m.id, m) }

// waitIn records that h holds the message, and sets the message's timer to until.
func (m *message) waitIn(h holder, until uint64, timeoutReason string) {
	m.holder = h
	m.timeoutReason = timeoutReason
	m.outbox.timers.set(m, until)
}

// restoreHolder records the holder of a message that was read from a snapshot. Unlike waitIn, it leaves the timer
// alone, because the outbox has already restored it.
func (m *message) restoreHolder(h holder) { m.holder = h }

// resume routes the message again. The holder must already have removed the message from its queue.
func (m *message) resume() {
	m.holder = nil
	m.stopTimer()
	m.outbox.router.dispatch(m, nil)
}

func (m *message) resumeAfterLookup() {
	m.lookedUp = true
	m.resume()
}

// detach removes the message from its holder and from the in-flight counters.
func (m *message) detach() {
	if h := m.holder; h != nil {
		m.holder = nil
		h.remove(m)
	}
	if !m.peer.IsZero() {
		if !m.late {
			m.peer = address.Address{}
		}
		m.outbox.flights.remove(m)
	}
}

// reject settles the message as failed. The caller sets maybe if the message may have been delivered anyway.
func (m *message) reject(reason string, maybe bool) {
	m.outbox.settle(m, Settle{Outcome: "rejected", Reason: reason, Maybe: maybe || m.inDoubt})
}

func (m *message) awaitsLookup() bool {
	_, waits := m.holder.(*lookup)
	return waits
}

// reachedListener reports whether a local listener has seen the message without acknowledging it.
func (m *message) reachedListener() bool { return m.delivery != 0 || m.redeliver }

func (m *message) deliverLocally() {
	m.delivery = m.outbox.deliveries.startLocal(m)
	m.waitIn(m.holder, m.deadline, "expired")
}

// listenerAcknowledged handles a local listener's acknowledgement. It settles the message, unless the message is a
// publication that is still queued for its node.
func (m *message) listenerAcknowledged() {
	m.mark()
	m.delivery = 0
	if m.holder == nil {
		m.outbox.settle(m, Settle{Outcome: "delivered"})
	}
}

func (m *message) listenerRefused(reason string) {
	m.delivery = 0
	m.reject(reason, reason == listenerFailed)
}

// forwarded settles a message that was written to a node, unless a local listener decides its outcome.
func (m *message) forwarded() {
	m.mark()
	m.holder = nil
	if !m.reachedListener() {
		m.outbox.settle(m, Settle{Outcome: "taken"})
	}
}

// timeout ends the wait that the message is in: for a late arrival, for a response, for a direct connection, or for
// delivery.
func (m *message) timeout() {
	o := m.outbox
	if m.late {
		o.forgetLate(m)
		return
	}
	slid := m.slide()
	if slid {
		return
	}
	if m.settled {
		o.emit(&GiveUpAnswer{Msg: m.msg})
		o.forget(m)
		return
	}
	reason := m.timeoutReason
	switch h := m.holder.(type) {
	case *peerBacklog:
		if o.now < m.deadline {
			h.stopWaiting()
			return
		}
	case *lookup:
		reason = h.failure()
		o.router.logUnresolved(m, reason)
	}
	m.reject(reason, m.reachedListener())
}

// slide restarts a sliding wait for a response or a lookup if a backlog has moved meanwhile, and reports whether it
// did. Sessions do the same for the messages that they have.
func (m *message) slide() bool {
	o := m.outbox
	if m.sliding == 0 {
		return false
	}
	if m.settled {
		return o.postpone(m, o.sessions.AnswerProgress(m.answerFrom), m.answerWithin)
	}
	l, waits := m.holder.(*lookup)
	if !waits || !l.querying() {
		return false
	}
	m.deadline = max(m.deadline, o.sessions.SocketMovedAt()+m.sliding)
	return o.awaitNode(m, m.sliding)
}

func (m *message) snapshot(c *snapshot.Codec) {
	snapshotNumbers(c, &m.id, &m.msg, &m.deadline, &m.answerWithin, &m.delivery, &m.due)
	snapshotAddresses(c, &m.from, &m.to, &m.peer)
	c.Int(&m.size)
	c.Int(&m.moves)
	c.Byte((*uint8)(&m.preference))
	c.Bool(&m.plain)
	c.String(&m.lane)
	snapshotFlags(c, &m.answered, &m.settled, &m.late, &m.lookedUp, &m.redeliver, &m.inDoubt)
	c.Byte((*uint8)(&m.pathSet))
	if m.pathSet > directOnly || m.late && (m.peer.IsZero() || !m.settled) {
		c.Fail(errReference)
		m.pathSet = relayOnly
	}
	c.Uint64(&m.policyVersion)
	c.Bool(&m.verified)
	c.String(&m.timeoutReason)
	if c.Since(8) {
		c.Bool(&m.response)
	}
	if c.Since(12) {
		c.Bool(&m.lazy)
	}
	if c.Since(15) {
		c.Uint64(&m.sliding)
		c.Address(&m.answerFrom)
	}
	if c.Since(20) {
		c.Bool(&m.automatic)
	}
}
