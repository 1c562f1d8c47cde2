package native

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// consume starts a consumer, or renews its lease: clients repeat the request if the node may have forgotten them.
func (r *request) consume() (answer message.DestinationAnswer, err error) {
	to, err := address.Parse(r.To)
	if err != nil || to.Entity() != r.runtime {
		return answer, errors.New("to must be an address below the client's runtime URL")
	}
	c := r.service.currentClient(r.runtime, r.Life, r.login)
	cons := c.consumers[r.To]
	from, err := r.resolve(r.At, destinations.Consume)
	switch {
	case err != nil && cons != nil:
		c.revoke(cons) // a client that only checked its lease does not repeat a refused request
	case err != nil:
	case cons == nil:
		cons, err = r.startConsumer(c, from, to)
	case cons.at != from.Destination.String():
		err = errors.New("this consumer address is already in use for " + cons.at)
	}
	if err != nil {
		return answer, err
	}
	answer = message.DestinationAnswer{At: cons.at, Epoch: cons.epoch, Lease: absenceGrace.Milliseconds()}
	if cons.passive {
		answer.Age = cons.lease.age().Milliseconds()
		answer.Revision = cons.revision()
	}
	return answer, nil
}

// revision returns message.DestinationAnswer.Revision, and has the client ask again when that changes.
func (cons *consumer) revision() uint64 {
	if !cons.ofTopic {
		return 0
	}
	losses := broker.LossesOf(cons.source)
	if losses == nil {
		return cons.epoch
	}
	losses.OnNext(cons.client.recheck.request)
	return losses.Revision()
}

func (r *request) startConsumer(
	c *client, from destinations.Resolution, to address.Address,
) (cons *consumer, err error) {
	if from.Temporary && from.Effect == destinations.Made {
		if err := r.own(c, from.Destination); err != nil {
			return nil, err
		}
	}
	selector, err := broker.ParseSelector(r.Selector)
	if err != nil {
		return nil, err
	}
	guard := r.service.Resolver.Guard(c.login, destinations.Consume, from)
	binding := guard.Binding(2, selector)
	lane, inLane := c.lanes.next()
	// Numbering starts at random, so that a late acknowledgement for an earlier consumer matches nothing.
	epoch := newEpoch()
	cons = &consumer{
		service: r.service, client: c, to: r.To, lane: lane,
		at: from.Destination.String(), epoch: epoch, number: epoch, pending: map[uint64]*broker.Delivery{},
		window: min(cmp.Or(max(r.Credit, 0), defaultWindow), maxWindow), guard: guard, inLane: inLane,
		address: to, passive: r.Passive, ofTopic: from.Routing == address.Multicast, lease: newLease(),
	}
	if cons.release, err = r.login.Subscribe(c.subscriptions()); err != nil {
		return nil, err
	}
	if err = cons.open(from, r.Durable, binding); err == nil {
		priority, _ := strconv.Atoi(from.Parameter("consumer-priority")) // already validated; empty means 0
		options := broker.ConsumerOptions{
			Priority: cmp.Or(r.Priority, priority), Origin: r.runtime.String(), Guard: guard,
		}
		if cons.shared || from.Host != "" {
			options.Selector = selector
		}
		cons.applyMode(&r.DestinationRequest, from.Host == "", &options)
		_, tracks := r.service.Runtime.(TrackingRuntime)
		if r.Receipts && tracks && cons.recalls && !cons.shared && !cons.durable {
			cons.receipts = receiptModeFor(r.service.Resolver.Settings(from.Name))
		}
		cons.source, err = cons.queue.Consume(cons, options)
	}
	if err != nil {
		cons.release()
		return nil, err
	}
	if cons.pull != nil {
		cons.pull.silence = r.service.afterSilence(r.runtime, pullTimeout, func() { cons.Ended(nil) })
	}
	if !cons.shared && from.Host == "" {
		cons.addRetained(binding) // after Consume: a queue without a consumer keeps no QoS 0 message
	}
	c.lanes.take(r.service.Budget)
	c.consumers[r.To] = cons
	cons.grant()
	return cons, nil
}

// applyMode sets how the consumer gets its credit, and how much of one group it may hold.
func (cons *consumer) applyMode(r *message.DestinationRequest, local bool, options *broker.ConsumerOptions) {
	if p := r.Pull; p != nil {
		cons.pull = &pull{consumer: cons}
		cons.window = 0
		options.Exclusive = p.Exclusive
		options.NoBackoff = p.NoBackoff
		options.GroupLimit = p.GroupLimit
		return
	}
	cons.sent.concurrency = min(r.Concurrency, cons.window)
	cons.recalls = local && r.Concurrency > 0 // what a peer has in flight cannot be taken back
	options.RetriesAlone = cons.recalls
	if cons.sent.concurrent() {
		options.GroupLimit = cons.window
	}
}

// open finds the consumer's queue, or creates its subscription.
func (cons *consumer) open(from destinations.Resolution, durable string, binding broker.Binding) (err error) {
	s := cons.service
	cons.shared = from.Routing == address.Anycast || from.Queue != ""
	if from.Host != "" && !cons.shared && durable != "" {
		return broker.LocalOnly("durable")
	}
	if cons.shared || from.Host != "" {
		cons.queue, err = s.Broker.Queue(from.Destination)
		return err
	}
	var id broker.ID
	cons.durable = durable != ""
	if cons.durable {
		id = broker.ID{Protocol: destinations.Native, Owner: cons.client.runtime.ID(), Name: durable}
		s.notStored.IfMissing(broker.JournalOf(s.Broker), s.Logger, "a client has a durable subscription")
	}
	if cons.queue, err = s.Broker.Subscription(id, s.Resolver.Settings(from.Name)); err != nil {
		return err
	}
	return cons.queue.Collect(binding)
}

// addRetained gives a new consumer the retained messages of its topics.
func (cons *consumer) addRetained(b broker.Binding) {
	for _, m := range cons.service.Broker.Retained(b.Filter, b.Pattern) {
		stored := *m
		stored.Stored = true
		cons.queue.Add(&stored, b)
	}
}
