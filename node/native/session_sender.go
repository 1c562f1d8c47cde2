package native

import (
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// consumer implements broker.Receiver. It sends each delivery to the client as a message, and the client settles the
// delivery with a later request, or with the receipt for that message.
type consumer struct {
	service  *Service
	client   *client
	to       string
	address  address.Address // to, parsed
	lane     string
	at       string
	guard    *destinations.Guard
	queue    broker.Queue
	durable  bool
	shared   bool        // other clients consume from the queue as well
	closing  atomic.Bool // the consumer only waits for its last delivery to be settled
	recalls  bool        // when a delivery fails, the later ones of its group are taken back
	passive  bool        // see message.DestinationRequest
	ofTopic  bool
	receipts receiptMode
	window   int
	pull     *pull // replaces window for another node's consumer
	source   broker.Consumer
	epoch    uint64        // distinguishes this consumer from earlier ones at the same address
	release  func()        // frees its slot in the subscription limits
	transit  atomic.Int64  // memory budget used by its deliveries in flight
	posted   atomic.Int64  // encoded size of its deliveries in flight
	inLane   *atomic.Int64 // like posted, for all consumers that share its lane

	settling sync.Mutex // keeps a receipt from granting credit while a group is taken back; locked before mu

	mu       sync.Mutex
	number   uint64 // of the last delivery
	pending  map[uint64]*broker.Delivery
	unsent   []uint64 // the pending deliveries that have not been sent, in order
	sent     workload // the pending deliveries that have been sent
	lease    lease
	credit   int         // granted to the broker and not yet used; ignored with pull
	granting bool        // a call of grant waits in the client's task queue
	stalled  *time.Timer // retries the unsent deliveries when there was no room for them

	yieldingSince time.Time // see yield
}

// maxUnsettledBytes limits the unsettled bytes of a consumer, unless they are a single message, because a session's
// buffer is limited. A consumer with an idle handler may exceed it, or one slow large message would block all others.
const maxUnsettledBytes = 1 << 20

// stallRetry is the longest wait before a consumer tries again to send a delivery for which there was no room. The
// waits differ, so that the subscribers of a topic do not all try at once.
const stallRetry = 250 * time.Millisecond

// grant gives the broker credit for as many deliveries as the client has room for.
func (cons *consumer) grant() {
	cons.mu.Lock()
	cons.granting = false
	room := cons.window - len(cons.pending)
	if len(cons.unsent) == 0 {
		room = cons.sent.room(cons.window, len(cons.pending))
	}
	more := max(room-cons.credit, 0)
	cons.credit += more
	cons.mu.Unlock()
	if more > 0 && cons.pull == nil && !cons.closing.Load() {
		cons.source.Grant(more)
	}
}

// grantLater schedules grant. It is for a caller that holds mu and therefore must not call the broker.
func (cons *consumer) grantLater() {
	if !cons.granting {
		cons.granting = true
		cons.service.schedule(cons.client.runtime, cons.grant)
	}
}

// stop ends the consumer and returns its messages to their queue.
func (cons *consumer) stop() {
	if cons.pull != nil {
		cons.pull.silence.stop()
	}
	cons.source.Suspend()
	cons.mu.Lock()
	// callbacks in the runtime may keep x alive for a long time
	cons.pending = nil
	cons.unsent = nil
	cons.mu.Unlock()
	cons.source.Close()
	cons.release()
}

// Deliver implements broker.Receiver.
func (cons *consumer) Deliver(d *broker.Delivery) {
	cons.mu.Lock()
	defer cons.mu.Unlock()
	cons.credit--
	if reason := cons.tooLargeReason(d); reason != "" {
		cons.service.schedule(cons.client.runtime, func() { cons.skipTooLarge(d, reason) })
		return
	}
	if len(cons.pending) == 0 && cons.shared {
		cons.lease.startHolding()
	}
	cons.number++
	cons.pending[cons.number] = d
	cons.unsent = append(cons.unsent, cons.number)
	if len(cons.unsent) == 1 { // otherwise the first is still waiting for room
		cons.send()
	}
}

// skipTooLarge returns a delivery that is too large to the broker, and grants credit for another one.
func (cons *consumer) skipTooLarge(d *broker.Delivery, reason string) {
	d.TooLarge(reason)
	if cons.pull == nil {
		cons.grant()
		return
	}
	broker.Revoke(cons.source, math.MaxInt) // a flow may have renewed the credit meanwhile
	cons.pull.grant()
}

// send transmits the unsent deliveries that the client has room for. mu is held, which keeps them in order.
func (cons *consumer) send() {
	for len(cons.unsent) > 0 {
		n := cons.unsent[0]
		d := cons.pending[n]
		full := cons.sent.bytes > 0 && cons.sent.bytes+len(d.Message.Body) > maxUnsettledBytes
		if cons.pull == nil && full && !cons.sent.hasIdleHandler() {
			return
		}
		if !cons.transmit(n, d) {
			if cons.stalled == nil {
				cons.stalled = time.AfterFunc(stallRetry-rand.N(stallRetry/2), cons.retry)
			}
			return
		}
		cons.sent.count(d.Message, 1)
		cons.sent.setLast(d.Message, n)
		cons.unsent = cons.unsent[1:]
	}
	if cons.sent.hasIdleHandler() && len(cons.pending) > cons.sent.runnable && cons.credit <= cons.window/2 {
		cons.grantLater() // for the messages that wait behind others of their group
	}
}

// retry sends the deliveries that were held back for lack of memory budget or room in the runtime.
func (cons *consumer) retry() {
	cons.mu.Lock()
	defer cons.mu.Unlock()
	if cons.stalled != nil {
		cons.stalled.Stop()
		cons.stalled = nil
		cons.send()
	}
}

// Ended implements broker.EndReceiver. The client learns the cause when it renews the consumer.
func (cons *consumer) Ended(error) { cons.service.schedule(cons.client.runtime, cons.lost) }

// lost closes a consumer that has ended or cannot be reached. The client's next renewal starts a new one.
func (cons *consumer) lost() {
	if !cons.closing.Load() {
		cons.client.revoke(cons)
	}
}

// sentDelivery returns a delivery that the client has and has not settled, or nil. mu is held.
func (cons *consumer) sentDelivery(n uint64) *broker.Delivery {
	if len(cons.unsent) > 0 && n >= cons.unsent[0] {
		return nil
	}
	return cons.pending[n]
}

// take removes and returns a sent, unsettled delivery, or returns nil. It then sends the deliveries that have room.
func (cons *consumer) take(n uint64) *broker.Delivery {
	cons.mu.Lock()
	defer cons.mu.Unlock()
	d := cons.sentDelivery(n)
	if d == nil {
		return nil
	}
	delete(cons.pending, n)
	cons.sent.count(d.Message, -1)
	cons.send()
	return d
}

// settle accepts a delivery if the client handled it, and otherwise returns it for redelivery.
func (cons *consumer) settle(n uint64, handled bool, reason string) {
	cons.settling.Lock()
	defer cons.settling.Unlock()
	var followers []*broker.Delivery
	if !handled {
		followers = cons.takeFollowers(n)
	}
	d := cons.take(n)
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
	if cons.closing.Load() {
		cons.client.drop(cons)
	} else {
		cons.grant()
	}
}

// pause suspends the consumer of a shared queue while its client is away, so that other consumers get the messages.
func (cons *consumer) pause() {
	if cons.shared {
		cons.source.Suspend()
	}
}

func (cons *consumer) resume() {
	if !cons.shared || cons.closing.Load() {
		return
	}
	cons.source.Resume(cons)
	if cons.pull != nil {
		cons.pull.grant()
		return
	}
	cons.mu.Lock()
	cons.credit = 0
	cons.mu.Unlock()
	cons.grant()
}

// keep starts closing the consumer: it stops new deliveries, and returns all pending ones except number n, which the
// client is still processing. It reports whether that delivery is still pending.
func (cons *consumer) keep(n uint64) bool {
	cons.closing.Store(true)
	cons.source.Suspend()
	cons.mu.Lock()
	rest := cons.pending
	cons.pending = map[uint64]*broker.Delivery{}
	cons.unsent = nil
	cons.sent = workload{}
	if kept := rest[n]; kept != nil {
		cons.pending[n] = kept
		cons.sent.count(kept.Message, 1)
		delete(rest, n)
	}
	left := len(cons.pending)
	cons.mu.Unlock()
	for _, d := range rest {
		d.Return(false)
	}
	return left > 0
}
