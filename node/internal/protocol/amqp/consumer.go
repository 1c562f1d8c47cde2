package amqp

import (
	"cmp"
	"errors"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// These windows limit how many unwritten messages a link takes from its queue, however much credit the client gives.
const (
	consumerWindow = 1024
	browserWindow  = 16 // a browser's messages are not charged to the memory budget
)

// A consumerLink sends messages to the client. It implements broker.EndReceiver.
type consumerLink struct {
	*link
	connection *connection
	source     source
	consumer   broker.Consumer
	presettled bool
	sizeLimit  uint64 // the client's max-message-size; 0 means none
	endedEarly error  // why the broker ended the consumer; checked before the attach is answered

	granted     int // credit passed to the broker for messages that are not sent yet
	pending     fifo[*broker.Delivery]
	scheduled   bool // in connection.ready
	stalled     bool // in transmitter.stalled
	drain       drainState
	uncommitted int // number of acknowledgements in open transactions
}

type drainState struct {
	requested bool
	running   bool // Consumer.Drain has not returned
	stale     bool // a flow frame arrived while Consumer.Drain ran
	exhausted bool // the queue had fewer messages than the link has credit
}

func attachConsumer(base *link, a *codec.Attach) error {
	c := base.session.connection
	l := &consumerLink{link: base, connection: c, source: source{connection: c}, sizeLimit: a.MaxMessageSize}
	release, err := c.login.Subscribe(c.consumers)
	if err != nil {
		return err
	}
	c.consumers++
	l.onStop(func() {
		c.consumers--
		release()
	})
	terminus, err := l.source.open(base, a)
	if err != nil {
		return err
	}
	l.presettled = a.SenderSettleMode == codec.Some(codec.SendSettled) ||
		l.source.options.Browse && a.SenderSettleMode != codec.Some(codec.SendUnsettled)
	answer := answerTo(a)
	answer.Source = codec.Encode(&terminus)
	answer.Target = a.Target
	if a.Desired.Has("SHARED-SUBS") {
		answer.Offered = codec.NewSymbols("SHARED-SUBS")
	}
	if l.source.from.Host != "" {
		return attachAtPeer(l, answer)
	}
	c.mu.Unlock() // deliveries and heartbeats go on while the broker is busy
	consumer, err := l.source.consume(l)
	c.mu.Lock()
	if err != nil {
		return err
	}
	l.role = l
	l.consumer = consumer
	if err := l.check(); err != nil {
		return err
	}
	l.session.send(answer)
	return nil
}

// check returns an error if the consumer ended, or lost its permission, while it was being started.
func (l *consumerLink) check() error { return cmp.Or(l.endedEarly, l.source.guard.Check()) }

// Deliver implements broker.Receiver.
func (l *consumerLink) Deliver(d *broker.Delivery) {
	l.connection.mailbox.put(event{link: l, delivery: d}, d.Message.Bulk)
}

// Ended implements broker.EndReceiver.
func (l *consumerLink) Ended(cause error) {
	if errors.Is(cause, broker.ErrNoAddress) {
		cause = errorf(codec.ResourceDeleted, "the queue or subscription was deleted")
	}
	l.connection.mailbox.post(func() {
		l.endedEarly = cause
		if l.role != nil {
			l.fail(cause)
		}
	})
}

func (l *consumerLink) review() {
	if err := l.source.guard.Check(); err != nil {
		l.fail(err)
	}
}

func (l *consumerLink) enqueue(d *broker.Delivery) {
	if l.role != nil { // otherwise closing the consumer returns the delivery
		l.pending.push(d)
		l.schedule()
	}
}

func (l *consumerLink) schedule() {
	if !l.scheduled {
		l.scheduled = true
		l.connection.ready.push(l)
	}
}

var errTransactionalAcquisition = errorf(codec.NotImplemented,
	"transactional acquisition is not supported; acknowledge in the transaction")

func asksForTransaction(f codec.Flow) bool { return !f.Properties.Get("txn-id").IsNull() }

func (l *consumerLink) flow(f codec.Flow) {
	if asksForTransaction(f) {
		l.fail(errTransactionalAcquisition)
		return
	}
	if f.LinkCredit.Set {
		l.credit = remaining(f.LinkCredit.N, f.DeliveryCount.N, l.count)
	}
	l.drain = drainState{requested: f.Drain, running: l.drain.running, stale: true}
	l.adjustGrant()
	if f.Drain || l.pending.len() > 0 {
		l.schedule()
	}
	if f.Echo {
		l.sendFlow(false)
	}
}

// adjustGrant grants or revokes the broker consumer's credit to match the client's link credit.
func (l *consumerLink) adjustGrant() {
	if l.drain.running || l.drain.exhausted {
		return
	}
	want := int(min(l.credit, consumerWindow))
	if l.source.options.Browse {
		want = min(want, browserWindow)
	}
	if want > l.granted {
		l.consumer.Grant(want - l.granted)
		l.granted = want
		l.connection.mailbox.flush() // messages that were already queued must not wait for coalescing
	} else if want < l.granted {
		l.granted -= l.consumer.Revoke(l.granted - want)
	}
}

// pump sends as many pending deliveries as link credit, the session's window and the current batch allow.
func (l *consumerLink) pump() {
	l.scheduled = false
	if l.role == nil {
		return
	}
	t := &l.session.transmitter
	for t.link == l || l.credit > 0 && l.pending.len() > 0 {
		admitted := t.admits(l)
		if !admitted {
			l.adjustGrant()
			return
		}
		if t.link == nil {
			l.granted--
			if !t.start(l, l.pending.pop()) {
				// the skipped delivery used no link credit
				l.drain.exhausted = false
				l.drain.stale = true
				continue
			}
			l.credit--
			l.count++
		}
		t.sendFrame()
	}
	if t.link == nil && l.session.window > 0 {
		t.resume()
	}
	for l.pending.len() > 0 && !l.source.options.Browse { // the client took its credit back
		l.granted--
		released.apply(l.pending.pop())
	}
	l.adjustGrant()
	if l.drain.requested && !l.drain.running {
		l.continueDrain()
	}
}

// continueDrain advances a drain that the client requested. Once the queue is known to be empty, it uses up the
// remaining link credit and reports that in a flow frame.
func (l *consumerLink) continueDrain() {
	if l.credit == 0 || l.drain.exhausted {
		l.count += l.credit
		l.credit = 0
		l.drain = drainState{}
		l.sendFlow(true)
		return
	}
	l.drain.running = true
	l.drain.stale = false
	before := l.count
	go func() {
		unused := l.consumer.Drain() // may wait for a long scan or a peer node
		l.connection.mailbox.post(func() {
			l.granted -= unused
			empty := unused > 0 || l.count == before && l.pending.len() == 0
			l.drain.running = false
			l.drain.exhausted = empty && !l.drain.stale
			l.schedule()
		})
	}()
}

func (l *consumerLink) stop(orderly bool) {
	l.session.transmitter.forget(l)
	l.session.unsettled.abandon(l, orderly)
	l.pending = (fifo[*broker.Delivery]{})
	if l.uncommitted > 0 {
		l.consumer.Suspend()
	}
	l.closeIfDone()
}

// closeIfDone returns a detached link's messages to their queue, once no transaction can still acknowledge them.
func (l *consumerLink) closeIfDone() {
	if l.role != nil || l.uncommitted > 0 {
		return
	}
	host := l.source.from.Host
	if host == "" {
		l.consumer.Close()
		return
	}
	l.consumer.Suspend()
	peers := &l.connection.peers
	peers.add([]string{host}, l.cost, func(error) { peers.unlocked(l.consumer.Close) })
}
