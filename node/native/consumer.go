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

// consumer implements broker.Receiver: each delivery is a message to the client, which says when it is through with it.
type consumer struct {
	service *Service
	client  *client
	to      string
	lane    string
	at      string
	guard   *destinations.Guard
	queue   broker.Queue
	durable bool
	shared  bool // other clients take from the queue as well
	closing bool // it has what its client is at work with, and gets nothing more
	recalls bool // a failure takes the later deliveries of its group back
	window  int
	pull    *pull // replaces window for another node's consumer
	taker   broker.Consumer
	epoch   uint64        // tells it from earlier consumers at the same address
	release func()        // of its place in the subscription limits
	transit atomic.Int64  // the budget taken by deliveries on their way to it
	posted  atomic.Int64  // the encoded size of those
	inLane  *atomic.Int64 // the same for all consumers that share its lane

	mu       sync.Mutex
	number   uint64 // of the last delivery
	pending  map[uint64]*broker.Delivery
	unsent   []uint64    // of those, in order
	sent     workload    // the others
	credit   int         // granted, and not yet used; a pull does not count it
	granting bool        // a call of grant waits in the client's line
	stalled  *time.Timer // tries unsent again while the memory budget is short
}

// mostFlight is how many bytes a consumer has at once, if that is more than one message: a session holds only so much.
// One with an idle handler gets more, or a large message that is slow would hold up all others.
const mostFlight = 1 << 20

// stallRetry is how often a consumer asks the memory budget again for a delivery.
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
		x.pull, x.window = &pull{consumer: x}, 0
		options.Exclusive, options.NoBackoff = p.Exclusive, p.NoBackoff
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

// grantLater is grant for a caller that holds mu, and must not call the broker.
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
	if x.durable = durable != ""; x.durable {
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
	x.pending, x.unsent = nil, nil // callbacks in the runtime may keep x alive for a long time
	x.mu.Unlock()
	x.taker.Close()
	x.release()
}

// prime gives a new consumer what its topics stand for.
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
	if x.unsent = append(x.unsent, x.number); len(x.unsent) == 1 { // otherwise the first is still waiting for room
		x.send()
	}
}

// passOver gives back a delivery that is too large, and lets another take its place.
func (x *consumer) passOver(d *broker.Delivery, reason string) {
	d.TooLarge(reason)
	if x.pull == nil {
		x.grant()
		return
	}
	broker.Revoke(x.taker, math.MaxInt) // a flow may have renewed the credit meanwhile
	x.pull.grant()
}

// send sends what the client has room for. mu is held, which keeps the order.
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

// retry sends what the memory budget held back.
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

// lost closes a consumer that can not be reached, until it asks again.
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

// take gives a delivery that the client has and did not settle yet, and sends what has room now.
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

// settle ends a delivery: the client handled it, or could not, and it comes again.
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

// pause has others get what comes to a queue while the client is away.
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

// keep gives all back that the client did not come to, and takes no more. It says whether a delivery is left, which the client is at work with.
func (x *consumer) keep(n uint64) bool {
	x.closing = true
	x.taker.Suspend()
	x.mu.Lock()
	rest := x.pending
	x.pending, x.unsent, x.sent = map[uint64]*broker.Delivery{}, nil, workload{}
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
