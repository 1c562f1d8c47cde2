package native

import (
	"encoding/json"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
	"github.com/hyroute/hyroute/node/internal/protocol/oversize"
	"github.com/hyroute/hyroute/runtime/message"
)

// A TrackingRuntime is a Runtime that also reports when it has finished with a message. That lets the service charge
// the runtime's copies of deliveries to the memory budget.
type TrackingRuntime interface {
	// SendTracked is Runtime.Send, but calls done in every case: with nil if the message was delivered.
	SendTracked(to, lane string, value []byte, done func(error))
}

// transitOverhead estimates the memory that the runtime uses for a message in addition to its bytes.
const transitOverhead = 1 << 10

// The runtime's limits (docs/limits.md). The runtime fails a message that exceeds them, which would end the consumer.
const (
	maxEncoded = 16 << 20 // one message
	maxPosted  = 4 << 20  // to one address, unless it is one message
	maxInLane  = 32 << 20
	minCounted = 512 // so that the limits on bytes also keep those on the number of messages
)

// tooLargeReason returns why a delivery is too large for the protocol, or "" if it fits. mu is held.
func (cons *consumer) tooLargeReason(d *broker.Delivery) string {
	if nativewire.MaxSize(d.Message) <= maxEncoded {
		return ""
	}
	var follows uint64
	if cons.recalls && d.Message.Group != "" {
		follows = cons.number // an upper bound, which is enough for the size
	}
	if size := len(cons.head(cons.number+1, follows, d)) + len(d.Message.Body); size > maxEncoded {
		return oversize.Reason(size, "the JavaScript and Go clients' limit", maxEncoded)
	}
	return ""
}

// transmit hands a delivery to the runtime. It returns false if the runtime or the memory budget has no room for the
// delivery. mu is held.
func (cons *consumer) transmit(number uint64, d *broker.Delivery) bool {
	s := cons.service
	body := d.Message.Body
	follows := cons.follows(d.Message)
	if _, tracks := s.Runtime.(TrackingRuntime); !tracks {
		d.Seen()
		cons.postWhenStored(append(cons.head(number, follows, d), body...), false, cons.Ended)
		return true
	}
	cost := transitOverhead + nativewire.Size(d.Message)
	held := int(cons.transit.Load())
	if cons.pull != nil && held > pullTransit {
		return false
	}
	yields := cons.yield(cost, held)
	if yields {
		return false
	}
	reserved := reserveTransit(s.Budget, cost, held)
	if !reserved {
		return false
	}
	head := cons.head(number, follows, d)
	size := int64(max(len(head)+len(body), minCounted))
	release := func() {
		cons.transit.Add(-int64(cost))
		cons.posted.Add(-size)
		cons.inLane.Add(-size)
		s.Budget.Release(budget.Buffers, cost)
	}
	cons.transit.Add(int64(cost))
	posted := cons.posted.Add(size)
	inLane := cons.inLane.Add(size)
	if posted > max(size, maxPosted) || inLane > maxInLane {
		release()
		return false
	}
	d.Seen()
	cons.postWhenStored(append(head, body...), cons.mayBeLazy(d), func(err error) {
		release()
		s.tasks.Add(outcomeQueue, 0, func() { cons.transmitted(number, err) })
	})
	return true
}

// outcomeQueue is the task queue for the outcomes of all clients' deliveries, so that a fan-out needs one goroutine.
const outcomeQueue = "outcomes"

// transmitted handles the runtime's outcome for a delivery.
func (cons *consumer) transmitted(number uint64, err error) {
	if err != nil {
		cons.Ended(err)
	} else if cons.receipts != noReceipts {
		cons.acceptByReceipt(number)
	}
	cons.retry()
}

// postWhenStored posts a delivery. A durable node first waits until it has stored the message and the fact of its
// delivery.
func (cons *consumer) postWhenStored(value []byte, lazy bool, done func(error)) {
	j := broker.JournalOf(cons.service.Broker)
	if j == nil {
		cons.post(value, lazy, done)
		return
	}
	j.AfterSync(func(err error) {
		if err != nil {
			done(err)
		} else {
			cons.post(value, lazy, done)
		}
	})
}

func (cons *consumer) post(value []byte, lazy bool, done func(error)) {
	switch runtime := cons.service.Runtime.(type) {
	case nodeRuntime:
		runtime.Deliver(cons.address, cons.lane, value, lazy, done)
	case TrackingRuntime:
		runtime.SendTracked(cons.to, cons.lane, value, done)
	default:
		runtime.Send(cons.to, cons.lane, value, done)
	}
}

// maxYield is how long a consumer waits for the deliveries of others, whose clients may be stuck.
const maxYield = 5 * time.Second

// yield reports whether a delivery should wait, because the copies in transit are about to fill the budget. A delivery
// can wait, but a published message that finds no memory is lost to its subscriber. mu is held.
func (cons *consumer) yield(cost, held int) bool {
	b := cons.service.Budget
	crowded := cons.ofTopic && b.UsedBy(budget.Buffers) > b.Limit()/7 && b.Above(60)
	if !crowded {
		cons.yieldingSince = time.Time{}
		return false
	}
	if cons.yieldingSince.IsZero() {
		cons.yieldingSince = time.Now()
	}
	negligible := held == 0 && cost <= 2*transitOverhead
	return !negligible && time.Since(cons.yieldingSince) < maxYield
}

// reserveTransit reserves cost bytes of the budget for a delivery to a consumer that already has held bytes in flight.
// Deliveries are what frees memory on a full node, so a consumer's first delivery is treated as small whatever its
// size, and one delivery in the whole node is always possible. Deep prefetching gets only an eighth of the budget,
// because the copies for a dead client stay in memory for a minute.
func reserveTransit(b *budget.Budget, cost, held int) bool {
	const small = 32 << 10
	if held > 0 {
		spare := held+cost <= small || b.UsedBy(budget.Buffers) <= b.Limit()/8
		return spare && b.Reserve(budget.Buffers, cost, held) == nil
	}
	if b.UsedBy(budget.Buffers) < int64(cost) {
		b.Charge(budget.Buffers, cost)
		return true
	}
	return b.Reserve(budget.Buffers, cost, min(0, small-cost)) == nil
}

// head returns the JSON line that precedes the body of a delivery.
func (cons *consumer) head(number, follows uint64, d *broker.Delivery) []byte {
	m := d.Message
	p := nativewire.Properties(d.Message)
	if cons.pull != nil {
		p.Transit = nativewire.Transit(m, d.Attempt)
	}
	head, err := json.Marshal(message.DestinationDelivery{
		Delivery: number, Epoch: cons.epoch, From: m.To.String(), User: m.User, Redelivered: d.Again, Properties: p,
		Follows: follows, Receipt: cons.receipts != noReceipts, LeaseEnd: cons.leaseEnd(),
	})
	if err != nil {
		panic("native: cannot encode a delivery: " + err.Error())
	}
	return append(head, '\n')
}
