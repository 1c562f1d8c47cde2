package native

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// consumer implements broker.Receiver. It sends each delivery to the client as a message, and the client settles the
// delivery with a later request.
type consumer struct {
	service *Service
	client  *client
	to      string
	lane    string
	at      string
	guard   *destinations.Guard
	queue   broker.Queue
	durable bool
	shared  bool // other clients consume from the queue as well
	closing bool // the consumer only waits for its last delivery to be settled
	recalls bool // when a delivery fails, the later ones of its group are taken back
	window  int
	pull    *pull // replaces window for another node's consumer
	taker   broker.Consumer
	epoch   uint64        // distinguishes this consumer from earlier ones at the same address
	release func()        // frees its slot in the subscription limits
	transit atomic.Int64  // memory budget used by its deliveries in flight
	posted  atomic.Int64  // encoded size of its deliveries in flight
	inLane  *atomic.Int64 // like posted, for all consumers that share its lane

	mu       sync.Mutex
	number   uint64 // of the last delivery
	pending  map[uint64]*broker.Delivery
	unsent   []uint64    // the pending deliveries that have not been sent, in order
	sent     workload    // the pending deliveries that have been sent
	credit   int         // granted to the broker and not yet used; ignored with pull
	granting bool        // a call of grant waits in the client's line
	stalled  *time.Timer // retries the unsent deliveries when there was no room for them
}

// mostFlight limits the unsettled bytes of a consumer, unless they are a single message, because a session's buffer is
// limited. A consumer with an idle handler may exceed it, or one slow large message would block all others.
const mostFlight = 1 << 20

// stallRetry is how often a consumer tries again to send a delivery for which there was no room.
const stallRetry = 250 * time.Millisecond

// consume starts a consumer, or renews its lease: clients repeat the request in case the node has forgotten them.
func (r *request) consume() (answer message.DestinationAnswer, err error) {
	if to, err := address.Parse(r.To); err != nil || to.Entity() != r.runtime {
		return answer, errors.New("to must be an address below the client's runtime URL")
	}
	c := r.service.living(r.runtime, r.Life, r.login)
	x := c.consumers[r.To]
	from, err := r.resolve(r.At, destinations.Consume)
	switch {
	case err != nil && x != nil:
		c.drop(x)
	case err != nil:
	case x == nil:
		x, err = r.startConsumer(c, from)
	case x.at != from.Destination.String():
		err = errors.New("this consumer address is already in use for " + x.at)
	}
	if err != nil {
		return answer, err
	}
	return message.DestinationAnswer{At: x.at, Epoch: x.epoch, Lease: absence.Milliseconds()}, nil
}

func (r *request) startConsumer(c *client, from destinations.Resolution) (x *consumer, err error) {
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
	c.begun++
	// Numbering starts at random, so that a late acknowledgement for an earlier consumer matches nothing.
	epoch := newEpoch()
	x = &consumer{
		service: r.service, client: c, to: r.To, lane: "queue-" + strconv.Itoa(c.begun%lanes),
		at: from.Destination.String(), epoch: epoch, number: epoch, pending: map[uint64]*broker.Delivery{},
		window: min(cmp.Or(max(r.Credit, 0), window), mostWindow), guard: guard, inLane: &c.inLane[c.begun%lanes],
	}
	if x.release, err = r.login.Subscribe(c.subscriptions()); err != nil {
		return nil, err
	}
	if err = x.open(from, r.Durable, binding); err == nil {
		priority, _ := strconv.Atoi(from.Parameter("consumer-priority")) // already validated; empty means 0
		options := broker.ConsumerOptions{Priority: cmp.Or(r.Priority, priority), Origin: r.runtime.String(), Guard: guard}
		if x.shared || from.Host != "" {
			options.Selector = selector
		}
		x.applyMode(&r.DestinationRequest, from.Host == "", &options)
		x.taker, err = x.queue.Consume(x, options)
	}
	if err != nil {
		x.release()
		return nil, err
	}
	if x.pull != nil {
		x.pull.silence = time.AfterFunc(pullTimeout, func() { x.Ended(nil) })
	}
	if !x.shared && from.Host == "" {
		x.prime(binding) // after Consume: a queue without a consumer keeps no QoS 0 message
	}
	c.consumers[r.To] = x
	x.grant()
	return x, nil
}

// applyMode sets how the consumer gets its credit, and how much of one group it may hold.
func (x *consumer) applyMode(r *message.DestinationRequest, local bool, options *broker.ConsumerOptions) {
	if p := r.Pull; p != nil {
		x.pull = &pull{consumer: x}
		x.window = 0
		options.Exclusive = p.Exclusive
		options.NoBackoff = p.NoBackoff
		options.GroupLimit = p.GroupLimit
		return
	}
	x.sent.concurrency = min(r.Concurrency, x.window)
	x.recalls = local && r.Concurrency > 0 // what a peer has in flight cannot be taken back
	options.RetriesAlone = x.recalls
	if x.sent.concurrent() {
		options.GroupLimit = x.window
	}
}

// grant gives the broker credit for as many deliveries as the client has room for. It runs in the client's line.
func (x *consumer) grant() {
	x.mu.Lock()
	x.granting = false
	room := x.window - len(x.pending)
	if len(x.unsent) == 0 {
		room = x.sent.room(x.window, len(x.pending))
	}
	more := max(room-x.credit, 0)
	x.credit += more
	x.mu.Unlock()
	if more > 0 && x.pull == nil && !x.closing {
		x.taker.Grant(more)
	}
}

// grantLater schedules grant. It is for a caller that holds mu and therefore must not call the broker.
func (x *consumer) grantLater() {
	if !x.granting {
		x.granting = true
		x.service.inLine(x.client.runtime, x.grant)
	}
}

// open finds the consumer's queue, or creates its subscription.
func (x *consumer) open(from destinations.Resolution, durable string, binding broker.Binding) (err error) {
	s := x.service
	x.shared = from.Routing == address.Anycast || from.Queue != ""
	if from.Host != "" && !x.shared && durable != "" {
		return broker.LocalOnly("durable")
	}
	if x.shared || from.Host != "" {
		x.queue, err = s.Broker.Queue(from.Destination)
		return err
	}
	var id broker.ID
	x.durable = durable != ""
	if x.durable {
		id = broker.ID{Protocol: destinations.Native, Owner: x.client.runtime.ID(), Name: durable}
		s.notStored.IfMissing(broker.JournalOf(s.Broker), s.Logger, "a client has a durable subscription")
	}
	if x.queue, err = s.Broker.Subscription(id, s.Resolver.Settings(from.Name)); err != nil {
		return err
	}
	return x.queue.Collect(binding)
}

// stop ends the consumer and returns its messages to their queue.
func (x *consumer) stop() {
	if x.pull != nil {
		x.pull.silence.Stop()
	}
	x.taker.Suspend()
	x.mu.Lock()
	// callbacks in the runtime may keep x alive for a long time
	x.pending = nil
	x.unsent = nil
	x.mu.Unlock()
	x.taker.Close()
	x.release()
}

// prime gives a new consumer the retained messages of its topics.
func (x *consumer) prime(b broker.Binding) {
	for _, m := range x.service.Broker.Retained(b.Filter, b.Pattern) {
		stored := *m
		stored.Stored = true
		x.queue.Add(&stored, b)
	}
}

// Deliver implements broker.Receiver.
func (x *consumer) Deliver(d *broker.Delivery) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.credit--
	if reason := x.obstacle(d); reason != "" {
		x.service.inLine(x.client.runtime, func() { x.passOver(d, reason) })
		return
	}
	x.number++
	x.pending[x.number] = d
	x.unsent = append(x.unsent, x.number)
	if len(x.unsent) == 1 { // otherwise the first is still waiting for room
		x.send()
	}
}

// passOver returns a delivery that is too large to the broker, and grants credit for another one.
func (x *consumer) passOver(d *broker.Delivery, reason string) {
	d.TooLarge(reason)
	if x.pull == nil {
		x.grant()
		return
	}
	broker.Revoke(x.taker, math.MaxInt) // a flow may have renewed the credit meanwhile
	x.pull.grant()
}

// send transmits the unsent deliveries that the client has room for. mu is held, which keeps them in order.
func (x *consumer) send() {
	for len(x.unsent) > 0 {
		n := x.unsent[0]
		d := x.pending[n]
		full := x.sent.bytes > 0 && x.sent.bytes+len(d.Message.Body) > mostFlight
		if x.pull == nil && full && !x.sent.hasIdleHandler() {
			return
		}
		if !x.transmit(n, d) {
			if x.stalled == nil {
				x.stalled = time.AfterFunc(stallRetry, x.retry)
			}
			return
		}
		x.sent.count(d.Message, 1)
		x.sent.setLast(d.Message, n)
		x.unsent = x.unsent[1:]
	}
	if x.sent.hasIdleHandler() && len(x.pending) > x.sent.runnable && x.credit <= x.window/2 {
		x.grantLater() // for the messages that wait behind others of their group
	}
}

// retry sends the deliveries that were held back for lack of memory budget or room in the runtime.
func (x *consumer) retry() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.stalled != nil {
		x.stalled.Stop()
		x.stalled = nil
		x.send()
	}
}

// Ended implements broker.EndReceiver. The client learns the cause when it renews the consumer.
func (x *consumer) Ended(error) { x.service.inLine(x.client.runtime, x.lost) }

// lost closes a consumer that has ended or cannot be reached. The client's next renewal starts a new one.
func (x *consumer) lost() {
	if !x.closing {
		x.client.drop(x)
	}
}

// sentDelivery returns a delivery that the client has and has not settled, or nil. mu is held.
func (x *consumer) sentDelivery(n uint64) *broker.Delivery {
	if len(x.unsent) > 0 && n >= x.unsent[0] {
		return nil
	}
	return x.pending[n]
}

// take removes and returns a sent, unsettled delivery, or returns nil. It then sends the deliveries that have room.
func (x *consumer) take(n uint64) *broker.Delivery {
	x.mu.Lock()
	defer x.mu.Unlock()
	d := x.sentDelivery(n)
	if d == nil {
		return nil
	}
	delete(x.pending, n)
	x.sent.count(d.Message, -1)
	x.send()
	return d
}

// settle accepts a delivery if the client handled it, and otherwise returns it for redelivery.
func (x *consumer) settle(n uint64, handled bool, reason string) {
	var followers []*broker.Delivery
	if !handled {
		followers = x.takeFollowers(n)
	}
	d := x.take(n)
	if d == nil {
		return
	}
	if handled {
		d.Accept()
	} else {
		d.Explain(reason)
		d.Return(true)
		for _, follower := range followers {
			follower.Return(false)
		}
	}
	if x.closing {
		x.client.drop(x)
	} else {
		x.grant()
	}
}

// pause suspends the consumer of a shared queue while its client is away, so that other consumers get the messages.
func (x *consumer) pause() {
	if x.shared {
		x.taker.Suspend()
	}
}

func (x *consumer) resume() {
	if !x.shared || x.closing {
		return
	}
	x.taker.Resume(x)
	if x.pull != nil {
		x.pull.grant()
		return
	}
	x.mu.Lock()
	x.credit = 0
	x.mu.Unlock()
	x.grant()
}

// keep starts closing the consumer: it stops new deliveries, and returns all pending ones except number n, which the
// client is still processing. It reports whether that delivery is still pending.
func (x *consumer) keep(n uint64) bool {
	x.closing = true
	x.taker.Suspend()
	x.mu.Lock()
	rest := x.pending
	x.pending = map[uint64]*broker.Delivery{}
	x.unsent = nil
	x.sent = workload{}
	if kept := rest[n]; kept != nil {
		x.pending[n] = kept
		x.sent.count(kept.Message, 1)
		delete(rest, n)
	}
	left := len(x.pending)
	x.mu.Unlock()
	for _, d := range rest {
		d.Return(false)
	}
	return left > 0
}
