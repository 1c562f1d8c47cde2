package native

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/message"
)

// pullTimeout ends a pull consumer whose node has gone silent. A node sends flow every few seconds.
const pullTimeout = 30 * time.Second

// pullTransit limits the bytes in flight to a pull consumer. It replaces the limit on unacknowledged bytes, which would
// stall a client that acknowledges only at the end of a transaction.
const pullTransit = 4 << 20

var errStaleEpoch = errors.New("the epoch is over: the node has restarted, or has closed the consumer")

// A pull is the explicit credit of a consumer that another node runs for one of its clients. It is used only in the
// client's task queue.
type pull struct {
	sender  *sessionSender
	through uint64 // the highest delivery number allowed
	silence *silenceTimer
}

// flow serves a flow request.
func (r *request) flow() (answer message.DestinationAnswer, err error) {
	var cons *consumer
	if c := r.service.client(r.runtime); c != nil {
		cons = c.consumers[r.To]
	}
	switch {
	case cons == nil || cons.epoch != r.Epoch:
		return answer, errStaleEpoch
	case cons.session == nil || cons.session.pull == nil || r.Flow == nil:
		return answer, errors.New("flow needs the flow field, and a consumer that was started with pull")
	}
	cons.session.pull.apply(r.Flow)
	return message.DestinationAnswer{Through: cons.session.pull.through, Revision: cons.losses.revision()}, nil
}

func (p *pull) apply(f *message.Flow) {
	s := p.sender
	p.silence.reset(pullTimeout)
	s.cons.source.Revoke(math.MaxInt) // so that returned messages are redelivered in queue order
	s.mu.Lock()
	for _, n := range f.Decline {
		if d := s.pending[n]; d != nil {
			d.Decline()
		}
	}
	for n, reason := range f.Reasons {
		if d := s.pending[n]; d != nil {
			d.Explain(reason)
		}
	}
	s.mu.Unlock()
	p.settle(f.TooLarge, func(d *broker.Delivery) { d.TooLarge(d.Reason()) })
	p.settle(f.Accept, (*broker.Delivery).Accept)
	p.settle(f.Reject, (*broker.Delivery).Reject)
	p.settle(f.Return, func(d *broker.Delivery) { d.Return(true) })
	p.through = f.Through
	if f.Close {
		p.close(f.Release)
		return
	}
	p.settle(f.Release, func(d *broker.Delivery) { d.Return(false) })
	p.grant()
	if f.Drain {
		s.cons.source.Drain()
		p.through = p.last()
	}
}

func (p *pull) settle(numbers []uint64, outcome func(*broker.Delivery)) {
	for _, n := range numbers {
		d := p.sender.take(n)
		if d != nil {
			outcome(d)
		}
	}
}

// close returns all deliveries in one step, so that other consumers get them in order.
func (p *pull) close(released []uint64) {
	s := p.sender
	slices.Sort(released)
	s.mu.Lock()
	s.unsent = nil
	for n, d := range s.pending {
		if _, found := slices.BinarySearch(released, n); found || n > p.through {
			d.Unseen()
		}
	}
	s.mu.Unlock()
	s.cons.client.drop(s.cons)
}

// grant gives the broker credit for the deliveries up to number p.through. The consumer must have no credit left.
func (p *pull) grant() {
	if last := p.last(); p.through > last {
		p.sender.cons.source.Grant(int(min(p.through-last, maxWindow)))
	}
}

func (p *pull) last() uint64 {
	p.sender.mu.Lock()
	defer p.sender.mu.Unlock()
	return p.sender.number
}
