package federation

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/jobblame"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	pullWindow    = 1024            // deliveries requested at once
	renewInterval = 4 * time.Second // an idle consumer sends a keepalive this often, which also detects a restart
	maxReasons    = 2048            // failure reasons in one request, which must stay below the message size limit
	closeWait     = time.Second
)

// A consumer is the proxy for a local client's consumer on a peer. Messages stay in the peer's queue until the client
// acknowledges them. The consumer requests only as many messages as the client has credit for.
type consumer struct {
	*outlet
	queue    *queue
	request  message.DestinationRequest // the request that starts the consumer on the peer
	endpoint *host.Endpoint
	gone     chan struct{} // closed when run has ended

	// outlet.mu guards the following fields.
	epoch       uint64
	losses      broker.Losses // revised with each epoch, and with each of the peer's revisions
	revision    uint64        // the peer's
	received    uint64        // the number of the latest delivery
	promised    uint64        // after a drain: the number of the last delivery that the peer sent
	exhausted   bool          // the latest drain left credit unused
	held        map[*broker.Delivery]receipt
	unsent      message.Flow // settlements for the next request
	unreachable bool
}

// A receipt identifies a delivery to the peer.
type receipt struct{ epoch, number uint64 }

func startConsumer(q *queue, r broker.Receiver, o broker.ConsumerOptions) (broker.Consumer, error) {
	p := q.peer
	out, err := newOutlet(p.budget, r, o.Selector)
	if err != nil {
		return nil, err
	}
	c := &consumer{outlet: out, queue: q, gone: make(chan struct{}), held: map[*broker.Delivery]receipt{}}
	p.consumed.Store(true)
	c.request = message.DestinationRequest{
		Do: message.ConsumeExtended, At: p.name(q.at), To: p.client() + "/" + rand.Text(), Life: p.runID,
		Priority: o.Priority, Selector: o.Selector.String(),
		Pull: &message.Pull{Exclusive: o.Exclusive, NoBackoff: o.NoBackoff, GroupLimit: o.GroupLimit},
	}
	if c.endpoint, err = p.runtime.Register(c.request.To, c.receive); err != nil {
		err = fmt.Errorf("%w: %v", broker.ErrAway, err)
	} else if err = c.attach(); err != nil {
		c.endpoint.Close()
	}
	if err != nil {
		c.account.Close()
		return nil, err
	}
	go c.run()
	return c, nil
}

// attach starts the consumer on the peer. If the peer answers with a new epoch, it has requeued or lost the deliveries
// of earlier epochs, so attach discards those that the client has not received yet.
func (c *consumer) attach() error {
	answer, err := c.queue.peer.ask(&c.request)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && answer.Epoch != c.epoch {
		for _, d := range c.ready {
			c.forget(d)
		}
		c.epoch = answer.Epoch
		c.losses.Revise()
		c.revision = answer.Revision
		c.received = answer.Epoch
		c.promised = 0
		c.exhausted = false
		c.ready = nil
	}
	return err
}

// Losses implements broker.Consumer.
func (c *consumer) Losses() *broker.Losses { return &c.losses }

// ReachedRevision implements broker.Consumer.
func (c *consumer) ReachedRevision() uint64 { return c.losses.Revision() }

// CloseWithBlame implements broker.Consumer. The peer decides which delivery has failed.
func (c *consumer) CloseWithBlame(func(*broker.Delivery) jobblame.Blame) { c.Close() }

// run sends credit and settlements to the peer in flow requests, one at a time, until the consumer ends. Changes that
// occur while a request is in flight go into the next request.
func (c *consumer) run() {
	defer close(c.gone)
	defer c.account.Close()
	defer c.endpoint.Close()
	for {
		select {
		case <-c.work:
		case <-time.After(renewInterval):
		}
		request := c.nextFlow()
		if err := c.exchange(request); err != nil || request.Flow.Close {
			c.end(err)
			return
		}
	}
}

func (c *consumer) nextFlow() *message.DestinationRequest {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.unsent
	c.unsent = message.Flow{}
	f.Through = c.received
	f.Close = c.closed
	switch {
	case c.closed:
		for d, r := range c.held {
			if !d.WasSeen() {
				f.Release = append(f.Release, r.number)
			}
			c.forget(d)
		}
	case c.received >= c.promised:
		f.Through = c.received + uint64(min(c.credit, pullWindow))
		f.Drain = c.drain != nil
	}
	return &message.DestinationRequest{Do: "flow", To: c.request.To, Epoch: c.epoch, Flow: &f}
}

// exchange retries a flow request until the peer has accepted it or has started a new epoch. An error ends the
// consumer.
func (c *consumer) exchange(request *message.DestinationRequest) error {
	p := c.queue.peer
	for start := time.Now(); ; {
		answer, err := p.post(request, nil, answerTimeout).wait(context.Background())
		closed := c.note(request.Flow, answer, err)
		stale := answer.Reason == "stale-epoch"
		if stale && !closed && !p.left.Load() {
			err = c.attach()
		}
		// A closed consumer keeps trying for a while, because its last acknowledgements may be outstanding.
		if !passing(err) || closed && (stale || time.Since(start) > answerTimeout) || !p.pause() {
			return err
		}
	}
}

// passing reports whether err is transient, so that a retry may succeed.
func passing(err error) bool {
	refused, ok := errors.AsType[*peerError](err)
	return errors.Is(err, broker.ErrAway) || ok && refused.answer.Error == "RESOURCE" &&
		refused.answer.Reason != "exclusive"
}

// note records the result of a flow request.
func (c *consumer) note(f *message.Flow, answer message.DestinationAnswer, err error) (closed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unreachable = err != nil
	if answer.Revision != 0 && answer.Revision != c.revision {
		c.revision = answer.Revision
		c.losses.Revise()
	}
	if c.unreachable {
		c.finishDrain()
		c.exhausted = false
		f.Drain = false
		c.wake()
	} else if f.Drain {
		c.promised = answer.Through
		c.exhausted = answer.Through < f.Through
		c.progress()
	}
	return c.closed
}

// progress finishes a drain once all its deliveries have arrived. It also wakes run to request more deliveries if the
// credit exceeds pullWindow. The caller must hold c.mu.
func (c *consumer) progress() {
	if c.received < c.promised {
		return
	}
	if c.promised != 0 && (c.exhausted || c.credit == 0) {
		c.finishDrain()
	}
	if c.credit > 0 && (c.promised != 0 || c.received%(pullWindow/2) == 0) {
		c.wake()
	}
	c.promised = 0
	c.exhausted = false
}

// receive handles a delivery from the peer. It blocks while the memory budget is exhausted, which applies backpressure
// to the peer.
func (c *consumer) receive(in *host.Message) {
	if in.From != c.queue.peer.service() {
		return
	}
	d, r, err := c.decode(in.Bytes())
	if err != nil {
		c.end(fmt.Errorf("%w: invalid message from %s: %v", broker.ErrAway, c.queue.at, err))
		return
	}
	for {
		admitted := c.admit(d, r)
		if admitted {
			return
		}
		running := c.queue.peer.pause()
		if !running {
			return
		}
	}
}

func (c *consumer) decode(value []byte) (*broker.Delivery, receipt, error) {
	var head message.DestinationDelivery
	line, body, _ := bytes.Cut(value, []byte("\n"))
	if err := json.Unmarshal(line, &head); err != nil {
		return nil, receipt{}, err
	}
	m, err := c.queue.message(head.From, &head.Properties, bytes.Clone(body))
	d := &broker.Delivery{Message: m, Attempt: 1, Again: head.Redelivered, Giver: c}
	if head.Transit != nil {
		d.Attempt = max(head.Transit.Attempt, 1)
	}
	return d, receipt{head.Epoch, head.Delivery}, err
}

// admit queues a delivery for the client, or discards it if the consumer is closed or the epoch is stale. It returns
// false if the memory budget has no room, in which case the caller must retry.
func (c *consumer) admit(d *broker.Delivery, r receipt) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || r.epoch != c.epoch {
		return true
	}
	if c.account.Reserve(deliveryCost(d.Message)) != nil {
		c.finishDrain() // the client may be waiting for the drain before it acknowledges
		c.exhausted = false
		return false
	}
	c.received = r.number
	c.held[d] = r
	c.ready = append(c.ready, d)
	c.deliver()
	c.progress()
	return true
}

func (c *consumer) forget(d *broker.Delivery) {
	delete(c.held, d)
	c.account.Release(deliveryCost(d.Message))
}

// holds reports whether the peer, as far as this node knows, still holds d for this consumer.
func (c *consumer) holds(d *broker.Delivery) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.closed && c.held[d].epoch == c.epoch
}

// Settle implements broker.Giver.
func (c *consumer) Settle(d *broker.Delivery, how broker.Outcome) {
	c.settle(broker.Settlement{Delivery: d, Outcome: how})
}

// RefuseSize implements broker.SizeRefuser. A peer that does not support Flow.TooLarge keeps the message for other
// consumers.
func (c *consumer) RefuseSize(d *broker.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r, held := c.held[d]; held {
		c.unsent.TooLarge = append(c.unsent.TooLarge, r.number)
		c.record(broker.Settlement{Delivery: d, Outcome: broker.Returned})
	}
}

func (c *consumer) settle(all ...broker.Settlement) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.record(all...)
}

// record adds settlements to the next flow request. The caller must hold c.mu.
func (c *consumer) record(all ...broker.Settlement) {
	for _, s := range all {
		r, held := c.held[s.Delivery]
		if !held || c.closed {
			continue
		}
		c.forget(s.Delivery)
		if s.Delivery.WasDeclined() {
			c.unsent.Decline = append(c.unsent.Decline, r.number)
		}
		if reason := s.Delivery.Reason(); reason != "" && len(c.unsent.Reasons) < maxReasons {
			if c.unsent.Reasons == nil {
				c.unsent.Reasons = map[uint64]string{}
			}
			c.unsent.Reasons[r.number] = reason
		}
		list := &c.unsent.Release
		switch {
		case s.Outcome == broker.Accepted:
			list = &c.unsent.Accept
		case s.Outcome == broker.Rejected:
			list = &c.unsent.Reject
		case s.Delivery.WasSeen():
			list = &c.unsent.Return
		}
		*list = append(*list, r.number)
	}
	c.wake()
}

// Close implements broker.Consumer. It waits up to closeWait for the peer to requeue the unacknowledged messages, so
// that the client's next consumer receives them.
func (c *consumer) Close() {
	c.end(nil)
	c.mu.Lock()
	unreachable := c.unreachable
	c.mu.Unlock()
	if !unreachable {
		select {
		case <-c.gone:
		case <-time.After(closeWait):
		}
	}
}
