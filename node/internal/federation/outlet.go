package federation

import (
	"sync"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/nativewire"
)

const (
	consumerOverhead = 16 << 10 // estimated bytes for a consumer, including its goroutine and endpoint
	deliveryOverhead = 768
)

func deliveryCost(m *broker.Message) int {
	return deliveryOverhead + nativewire.Size(m) + 32*len(m.Headers)
}

// An outlet passes a peer's messages to a local receiver, as far as the receiver's credit allows. It implements the
// part of broker.Consumer that consumer and browser share. Each of those has a goroutine that fetches the messages.
type outlet struct {
	account *budget.Account
	work    chan struct{} // wakes the goroutine

	mu       sync.Mutex
	receiver broker.Receiver // nil while suspended
	credit   int
	ready    []*broker.Delivery // deliveries that wait for credit
	drain    *drain
	closed   bool
	untold   error // the cause of an end during a suspension
}

func newOutlet(b *budget.Budget, r broker.Receiver, s *broker.Selector) (*outlet, error) {
	o := &outlet{account: b.Account(budget.Buffers), work: make(chan struct{}, 1), receiver: r}
	return o, o.account.Reserve(consumerOverhead + len(s.String()))
}

func (o *outlet) wake() {
	select {
	case o.work <- struct{}{}:
	default:
	}
}

// deliver passes ready deliveries to the receiver while there is credit. The caller must hold o.mu.
func (o *outlet) deliver() {
	for ; o.credit > 0 && len(o.ready) > 0; o.credit-- {
		o.receiver.Deliver(o.ready[0])
		o.ready[0] = nil
		o.ready = o.ready[1:]
	}
}

// Grant implements broker.Consumer.
func (o *outlet) Grant(deliveries int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.closed && o.receiver != nil && deliveries > 0 {
		o.credit += deliveries
		o.deliver()
		o.wake()
	}
}

// Revoke implements broker.Consumer.
func (o *outlet) Revoke(deliveries int) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	taken := min(max(deliveries, 0), o.credit)
	o.credit -= taken
	o.wake()
	return taken
}

// Drain implements broker.Consumer. It also returns if the peer cannot be reached.
func (o *outlet) Drain() (unused int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.credit == 0 {
		return 0
	}
	if o.drain == nil {
		o.drain = &drain{done: make(chan struct{})}
	}
	d := o.drain
	o.wake()
	o.mu.Unlock()
	<-d.done
	o.mu.Lock()
	unused = d.unused
	d.unused = 0
	return unused
}

// A drain is a call of Drain that waits for the peer.
type drain struct {
	done   chan struct{}
	unused int
}

// finishDrain revokes the remaining credit and wakes Drain, if a call of Drain is waiting. The caller must hold o.mu.
func (o *outlet) finishDrain() {
	if d := o.drain; d != nil {
		d.unused = o.credit
		o.credit = 0
		o.drain = nil
		close(d.done)
	}
}

// Suspend implements broker.Consumer.
func (o *outlet) Suspend() { o.Resume(nil) }

// Resume implements broker.Consumer.
func (o *outlet) Resume(r broker.Receiver) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.receiver = r
	o.credit = 0
	o.tellEnd()
	o.wake()
}

// The peer keeps track of groups and of the places of losses, and what it has in flight cannot be taken back.

func (o *outlet) Retire()                   { o.Suspend() }
func (*outlet) GiveBack([]*broker.Delivery) {}
func (*outlet) Reclaim(func(uint64) bool)   {}
func (*outlet) HasLossAhead() bool          { return false }

// end stops deliveries, and tells the receiver the cause if there is one.
func (o *outlet) end(cause error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if cause != nil && !o.closed {
		o.untold = cause
		o.tellEnd()
	}
	o.finishDrain()
	o.closed = true
	o.credit = 0
	o.ready = nil
	o.wake()
}

// tellEnd passes on the cause of the end, once there is a receiver. The caller must hold o.mu.
func (o *outlet) tellEnd() {
	if o.untold != nil && o.receiver != nil {
		broker.NotifyEnd(o.receiver, o.untold)
		o.untold = nil
	}
}
