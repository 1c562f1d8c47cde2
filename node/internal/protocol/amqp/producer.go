package amqp

import (
	"cmp"
	"errors"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/drops"
	"github.com/hyroute/hyroute/node/internal/backpressure"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/convert"
)

const (
	// producerCredit limits the deliveries of a link that are in flight or unanswered.
	producerCredit = 1000
	// maxCachedAddress is the length of the longest address that an anonymous relay caches. The cache is not charged to
	// the memory budget.
	maxCachedAddress = 256
)

// A producerLink receives messages from the client, for a destination or for the transaction coordinator.
type producerLink struct {
	*link
	connection  *connection
	coordinator bool
	relay       bool        // anonymous relay: each message names its destination
	target      *sendTarget // the target; on a relay, the last destination
	incoming    assembly
	unanswered  uint32
	operations  operationQueue
}

func attachProducer(base *link, a *codec.Attach) (err error) {
	c := base.session.connection
	answer := answerTo(a)
	l := &producerLink{link: base, connection: c, coordinator: a.Target.Descriptor() == codec.TypeCoordinator}
	l.operations.connection = c
	if l.coordinator {
		answer.Target, err = openCoordinator(a.Target)
	} else {
		answer.Target, err = l.openTarget(a.Target)
	}
	if err != nil {
		return err
	}
	answer.Source = a.Source
	answer.MaxMessageSize = uint64(c.server.messageSize())
	l.role = l
	l.count = a.InitialDeliveryCount.N
	l.session.send(answer)
	l.replenish()
	return nil
}

func (l *producerLink) openTarget(requested codec.Value) (actual codec.Value, err error) {
	var t codec.Target
	if !requested.IsNull() {
		err = codec.Decode(requested, &t)
	}
	if err == nil && t.Dynamic {
		t.NodeProperties = deleteOnClose
		t.Address, err = l.createNode(terminusName(t.Address, t.Capabilities))
	}
	l.target = &sendTarget{name: terminusName(t.Address, t.Capabilities)}
	l.relay = t.Address == ""
	if err == nil && !l.relay {
		if err = l.target.refresh(l.connection.addresses); !l.target.adopted {
			// Fix the type, so that creating an address of the same name and the other type cannot break the link.
			l.target.hint = l.target.to.Routing
		}
	}
	t.Durable = 0
	return codec.Encode(&t), err
}

func (l *producerLink) replenish() {
	if l.credit+l.unanswered <= producerCredit/2 {
		l.credit = producerCredit - l.unanswered
		l.sendFlow(false)
	}
}

func (l *producerLink) flow(f codec.Flow) {
	if f.Echo {
		l.sendFlow(false)
	}
}

// transfer handles one frame of a delivery. An error ends the link.
func (l *producerLink) transfer(t *codec.Transfer, f *frame) error {
	c := l.connection
	in := &l.incoming
	switch {
	case in.active && t.DeliveryID.Or(in.id) != in.id:
		return errorf(codec.IllegalState, "delivery %d starts before delivery %d is complete", t.DeliveryID.N, in.id)
	case in.active:
	case !t.DeliveryID.Set:
		return errorf(codec.InvalidField, "the first transfer of a delivery needs a delivery-id")
	case l.credit == 0:
		return errorf(codec.TransferLimitExceeded, "the client sent a message without link credit")
	default:
		*in = assembly{receipt: receipt{id: t.DeliveryID.N}, active: true}
		l.credit--
		l.count++
		l.unanswered++
	}
	in.settled = in.settled || t.Settled
	in.active = t.More && !t.Aborted
	if t.Aborted {
		in.discard(c.account)
		l.answer(receipt{settled: true}, nil, nil)
		return nil
	}
	if in.err == nil {
		in.err = cmp.Or(l.readOptions(t), f.refused)
	}
	raw := in.add(f.Payload, t.More, c.server.messageSize(), c.account)
	if !t.More {
		if err := l.receive(raw); err != nil {
			l.answer(in.receipt, in.transaction, err)
		}
	}
	return nil
}

func (l *producerLink) readOptions(t *codec.Transfer) (err error) {
	if t.State.Descriptor() == codec.TypeTransactionalState {
		l.incoming.transaction, _, err = l.connection.transactions.fromState(t.State)
	}
	switch {
	case t.Resume:
		return errResumption
	case t.MessageFormat.N != 0:
		return errorf(codec.NotImplemented, "message-format must be 0, got 0x%x", t.MessageFormat.N)
	}
	return err
}

// receive handles a complete delivery. If it returns an error, the caller must answer the delivery; otherwise receive
// has arranged for the answer.
func (l *producerLink) receive(raw []byte) error {
	r := l.incoming.receipt
	t := l.incoming.transaction
	var parsed codec.Message
	if err := cmp.Or(l.incoming.err, parsed.Parse(raw)); err != nil {
		return err
	}
	if l.coordinator {
		return coordinate(l, r, parsed.Body)
	}
	s, err := l.prepare(raw, &parsed)
	paced := traffic{1, len(raw)}
	switch {
	case t != nil:
		t.paced = traffic{t.paced.messages + 1, t.paced.bytes + len(raw)}
		if err == nil {
			err = t.addSend(s)
		}
		l.answer(r, t, err)
	case err == nil:
		l.submit(r, s, paced)
	case l.connection.login.RateLimited(): // the work of a refusal counts too
		refuse := func() error { return err }
		l.operations.add(operation{paced: paced, try: refuse, done: func(err error) { l.answer(r, nil, err) }})
	default:
		return err
	}
	return nil
}

// prepare converts and addresses a message.
func (l *producerLink) prepare(raw []byte, parsed *codec.Message) (s send, err error) {
	c := l.connection
	if s.message, err = convert.Decode(raw, parsed, c.container.user); err != nil {
		return s, err
	}
	s.message.Origin = c.origin
	s.message.Info = c.login.User().Details()
	if s.message.Durable {
		c.server.warnNotStored("an AMQP client sent a durable message")
	}
	s.message.Bulk = c.input.bulk(len(raw))
	if text := parsed.Properties.ReplyTo; text != "" {
		uri, rewrite, err := c.addresses.replyTo(name{text, convert.ReplyType(parsed)})
		s.message.ReplyTo = uri
		if err == nil && rewrite {
			err = convert.Adopt(s.message)
		}
		if err != nil {
			return s, err
		}
	}
	s.target = l.target
	if l.relay {
		to := parsed.Properties.To
		hint := convert.DestinationType(parsed)
		if to.IsNull() {
			return s, errorf(codec.InvalidField, `a message on a link without a target address needs the "to" property`)
		}
		if !to.Is(s.target.text) || hint != s.target.hint {
			s.target = (&sendTarget{name: name{to.Text(), hint}})
			if to.Size() <= maxCachedAddress {
				l.target = s.target
			}
		}
	}
	return s, s.address(c.addresses, false)
}

// submit passes a message to the broker. It adds the message to the backlog instead if it has to wait for a rate limit
// or for room, or if earlier messages are waiting.
func (l *producerLink) submit(r receipt, s send, paced traffic) {
	now := false
	if l.operations.empty() {
		now = l.connection.login.Allow(paced.bytes) == nil
	}
	if now {
		paced = traffic{}
	}
	if s.message.To.Host != "" {
		forward := func(err error) {
			if err == nil {
				err = l.forward(r, s)
			}
			if err != nil {
				l.answer(r, nil, err)
			}
		}
		if now {
			forward(nil)
		} else {
			l.operations.add(operation{cost: s.cost(), paced: paced, try: func() error { return nil }, done: forward})
		}
		return
	}
	if now {
		if err := l.put(s); !backpressure.CanWait(err) {
			l.answer(r, nil, err)
			return
		}
	}
	l.operations.add(operation{
		cost: s.cost(), paced: paced, try: func() error { return l.put(s) },
		done: func(err error) { l.answer(r, nil, err) },
	})
}

func (l *producerLink) put(s send) error {
	return retryIfSwept(func(again bool) error {
		if err := s.address(l.connection.addresses, again); err != nil {
			return err
		}
		return l.connection.server.Broker.Stage(s.message)
	})
}

// retryIfSwept calls try, and calls it once more with again set if an unused address was deleted after its name was
// resolved.
func retryIfSwept(try func(again bool) error) error {
	if err := try(false); !errors.Is(err, broker.ErrNoAddress) {
		return err
	}
	return try(true)
}

// forward sends a message to a peer node without waiting for the answer.
func (l *producerLink) forward(r receipt, s send) error {
	c := l.connection
	cost := s.cost()
	if err := c.account.Reserve(cost); err != nil {
		return err
	}
	done := func(err error) {
		c.account.Release(cost)
		c.mailbox.post(func() { l.answer(r, nil, err) })
	}
	batch := broker.Batch{Sends: []*broker.Message{s.message}}
	c.peers.add([]string{s.message.To.Host}, cost, func(refused error) {
		if refused != nil {
			done(refused)
			return
		}
		c.peers.unlocked(func() { c.server.Broker.Commit(batch, done) }) // waits while the backlog is full
	})
	return nil
}

// answer accepts or refuses a delivery. A refusal also forces its transaction to roll back, because clients commit
// without waiting for the outcomes of their sends.
func (l *producerLink) answer(r receipt, t *transaction, err error) {
	c := l.connection
	if err != nil && t != nil {
		t.fail(err)
	}
	switch untold := r.settled || l.role == nil; {
	case err == nil && !untold:
		c.output.accept(l.session.channel, r.id, t)
	case err != nil && !untold:
		state := codec.Encode(&codec.Rejected{Error: c.describe(err)})
		if t != nil {
			state = t.state(state)
		}
		l.settle(r, state)
		return
	case err != nil:
		c.server.Drops.Add(drops.Refused, "an AMQP link", 1)
		if l.role != nil {
			l.fail(err) // the only way to tell the sender of a settled message
		}
	}
	l.answered()
}

func (l *producerLink) settle(r receipt, state codec.Value) {
	if l.role != nil {
		l.session.send(&codec.Disposition{Receiver: true, First: r.id, Settled: true, State: state})
	}
	l.answered()
}

func (l *producerLink) answered() {
	l.unanswered--
	if l.role != nil {
		l.replenish()
	}
}

func (l *producerLink) stop(orderly bool) {
	l.incoming.discard(l.connection.account)
	// After an orderly detach the backlog keeps running, because clients send and close without waiting for outcomes.
	if !orderly || l.coordinator {
		l.operations.close()
	}
	if l.coordinator {
		l.connection.transactions.rollBackAll(l)
	}
}
