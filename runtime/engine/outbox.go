package engine

import (
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/frame"
	"github.com/hyroute/hyroute/runtime/internal/ledger"
	"github.com/hyroute/hyroute/runtime/internal/pool"
	"github.com/hyroute/hyroute/runtime/session"
	"github.com/hyroute/hyroute/runtime/snapshot"
)

// outbox keeps each posted message until it is settled and, for a request, answered.
type outbox struct {
	*env
	router     *router
	flights    *flightTable
	deliveries *deliveries

	messages     ledger.Ledger[*message] // keyed by the host's message ID
	redeliveries int                     // number of messages whose redeliver flag is set
	changes      snapshot.List
	spare        pool.Spare[*message]
	outcomes     pool.Pool[*outcome]
}

// outcome is the pair of effects that ends a message.
type outcome struct {
	Settle
	Release
}

func (o *outbox) beginStep() { o.outcomes.Reset() }

// post accepts a message from the host and routes it. It ignores an event with an invalid size or message ID.
func (o *outbox) post(ev *MessagePosted) {
	if ev.Msg == 0 || o.messages.Get(ev.Msg) != nil || ev.Size < 0 {
		return
	}
	within := ev.Deadline
	if within == 0 {
		within = o.numbers.Deadline
	}
	m := o.spare.Take()
	if m == nil {
		m = new(message)
	}
	*m = message{}
	m.id = o.ids.nextObject()
	m.outbox = o
	m.plain = ev.Plain
	m.answerWithin = ev.Answer
	m.msg = ev.Msg
	m.from = ev.From
	m.to = ev.To
	m.size = ev.Size
	m.lane = ev.Lane
	m.preference = ev.Wish
	m.response = ev.Response
	m.lazy = ev.Lazy
	m.automatic = ev.Automatic
	m.deadline = o.now + within
	if ev.Sliding {
		m.sliding = within
	}
	o.messages.Put(m.msg, m)
	if len(m.lane) > frame.MaxLane {
		m.reject("bad-option", false)
		return
	}
	if m.response && o.resolver.Refused(m.to) && o.askedHere(m) {
		// The registry has refused the recipient's name, so messages to that name normally go to its remote owner. This
		// response answers a local request, so the refusal is lifted while the response is routed.
		o.resolver.SetRefused(m.to.Entity(), false)
		o.router.dispatch(m, ev.Hint)
		o.resolver.SetRefused(ev.To.Entity(), true)
		return
	}
	o.router.dispatch(m, ev.Hint)
}

// find returns and marks the message with that ID of the host, or returns nil.
func (o *outbox) find(msg uint64) *message {
	m := o.messages.Get(msg)
	if m != nil {
		m.mark()
	}
	return m
}

// askedHere reports whether response answers a request that was posted in this runtime and is still pending.
func (o *outbox) askedHere(response *message) bool {
	for _, m := range o.messages.Values() {
		if m.answerWithin != 0 && m.from == response.to && m.to == response.from {
			return true
		}
	}
	return false
}

// settle reports the outcome of a message and releases its content. Further calls for the same message do nothing. The
// outbox keeps a settled message only while it may still arrive late or its response is awaited.
func (o *outbox) settle(m *message, s Settle) {
	m.mark()
	if m.settled {
		return
	}
	m.settled = true
	s.Msg = m.msg
	x := o.outcomes.Lend()
	if x == nil {
		x = o.outcomes.Add(new(outcome))
	}
	x.Settle = s
	x.Release.Msg = m.msg
	o.emit(&x.Settle)
	o.emit(&x.Release)
	m.detach()
	if m.delivery != 0 {
		o.deliveries.end(m.delivery)
	}
	o.endRedelivery(m)
	switch {
	case m.late:
		o.timers.set(m, o.now+o.numbers.Late)
	case s.Outcome == "rejected" || m.answerWithin == 0 || m.answered:
		o.forget(m)
	default:
		o.timers.set(m, o.now+m.answerWithin)
	}
}

// forget removes a message from the outbox and recycles it. Its fields stay readable until the next call to post.
func (o *outbox) forget(m *message) {
	m.stopTimer()
	o.messages.Remove(m.msg)
	o.spare.Give(m)
}

// forgetLate forgets a message that expired in flight, once it has arrived or can no longer arrive.
func (o *outbox) forgetLate(m *message) {
	o.flights.removeLate(m)
	o.forget(m)
}

func (o *outbox) answerReceived(ev *AnswerReceived) {
	m := o.find(ev.Msg)
	switch {
	case m == nil || m.late:
	case !ev.More && m.sliding != 0 && m.awaitsLookup(): // its layer has given up, so it must not leave later
		m.reject("expired", false)
	case !m.settled: // the response timer starts only when the message is settled
		m.answered = m.answered || !ev.More
	case ev.More:
		o.timers.set(m, o.now+m.answerWithin)
	default:
		o.forget(m)
	}
}

// reasons maps the failures of the session layer to error codes.
var reasons = [...]string{
	session.Expired:          "expired",
	session.ExpiredNoNode:    "no-message-node",
	session.ExpiredNoRuntime: "no-such-runtime",
	session.TooBig:           "too-big",
	session.Reset:            "session-reset",
	session.Closed:           "closed",
	session.Superseded:       superseded,
	session.PeerNoListener:   "no-listener",
	session.PeerNotBound:     "not-bound",
	session.PeerUnsupported:  "unsupported-payload",
	session.PeerForbidden:    "refused",
	session.PeerFull:         "receiver-full",
	session.PeerFailed:       listenerFailed,
	session.NotEncrypted:     "not-encrypted",
}

// sessionSettled settles or reroutes a message that has left its session.
func (o *outbox) sessionSettled(a *session.Settled) {
	m := o.find(a.Msg)
	if m == nil || m.settled {
		return
	}
	switch a.Outcome {
	case session.Delivered:
		if m.sliding != 0 {
			m.answerFrom = m.peer
		}
		o.settle(m, Settle{Outcome: "delivered"})
	case session.PeerMoved:
		m.moves++
		m.inDoubt = m.inDoubt || a.Maybe
		o.router.follow(m)
	case session.Unsent:
		o.router.follow(m)
	case session.Discarded:
		o.router.routeAnew(m)
	case session.Legacy:
		o.router.fallBackToPlain(m)
	case session.Expired, session.ExpiredNoNode, session.ExpiredNoRuntime:
		if m.pathSet == directOnly && a.Outcome == session.Expired && !a.Maybe {
			m.reject("no-peer-connection", false)
			return
		}
		m.late = a.Maybe
		m.reject(reasons[a.Outcome], a.Maybe)
	default:
		m.reject(reasons[a.Outcome], a.Maybe)
	}
}

// sessionPast handles the session's report that a message which expired in flight has arrived or never will.
func (o *outbox) sessionPast(a *session.Past) {
	if m := o.find(a.Msg); m != nil && m.late {
		o.forgetLate(m)
	}
}

// restarted marks for redelivery the local messages that the previous run's listeners had not acknowledged. It also
// exempts all messages from the sender check, because their senders' endpoints may not be registered again yet.
func (o *outbox) restarted() {
	for _, m := range o.messages.Values() {
		m.verified = true
		if m.delivery != 0 {
			m.delivery = 0
			m.redeliver = true
			o.redeliveries++
		}
	}
}

// redeliver hands a newly registered listener those of its messages that are marked for redelivery.
func (o *outbox) redeliver(listener address.Address) {
	if o.redeliveries == 0 {
		return
	}
	for _, m := range sorted(o.messages.Values()) {
		if m.redeliver && o.resolver.Listener(m.to) == listener {
			o.endRedelivery(m)
			m.deliverLocally()
		}
	}
}

func (o *outbox) endRedelivery(m *message) {
	if m.redeliver {
		m.redeliver = false
		o.redeliveries--
	}
}

func (o *outbox) close() {
	for _, m := range sorted(o.messages.Values()) {
		m.reject("closed", m.reachedListener())
	}
}

func (o *outbox) snapshot(c *snapshot.Codec, nodes *nodeTable) {
	all := func() []*message { return sorted(o.messages.Values()) }
	key := func(m *message) uint64 { return keyIf(o.messages.Get(m.msg) == m, m.id) }
	snapshot.Entries(c, &o.changes, o.messages.Len(), all, key, func(m *message) {
		if c.Reading() {
			m = &message{outbox: o}
		}
		m.snapshot(c)
		node, _ := m.holder.(*nodeConn)
		nodes.snapshotOptionalRef(c, &node)
		if !c.Reading() {
			return
		}
		o.messages.Put(m.msg, m)
		o.timers.set(m, m.due)
		if m.redeliver {
			o.redeliveries++
		}
		if !m.peer.IsZero() {
			o.flights.restore(m)
		}
		if node != nil {
			node.restoreQueued(m)
		}
	})
}

// snapshotRef writes or reads a reference to a message. A nil message is stored as 0.
func (o *outbox) snapshotRef(c *snapshot.Codec, m **message) {
	var msg uint64
	if *m != nil {
		msg = (*m).msg
	}
	c.Uint64(&msg)
	if c.Reading() && msg != 0 {
		*m = o.messages.Get(msg)
		if *m == nil {
			c.Fail(errReference)
		}
	}
}
