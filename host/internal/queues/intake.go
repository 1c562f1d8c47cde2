package queues

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// An Intake is an application's consumer, which a drain closes, and may open again for requests.
type Intake struct {
	client       *Client
	reopen       func(concurrency int) (*Consumer, error)
	onlyRequests atomic.Bool // it consumes a queue, and all its jobs so far have asked for a reply
	opening      atomic.Bool // a consumer is being opened, and may begin a job at any time

	mu        sync.Mutex
	consumers []*Consumer // the jobs of all count towards the concurrency of the first
	open      bool
	ended     bool   // the application has closed it
	forget    func() // removes it from the client
}

// NewIntake starts a consumer for the application.
func (cl *Client) NewIntake(ctx context.Context, at address.Destination, handler Handler, o Options) (*Intake, error) {
	in := &Intake{client: cl, open: true}
	in.onlyRequests.Store(at.Routing != address.Multicast || at.Queue != "")
	handle := func(head *message.DestinationDelivery, body []byte, replies *Replies) error {
		if head.ReplyTo == "" {
			in.onlyRequests.Store(false)
		}
		return handler(head, body, replies)
	}
	first, err := cl.Consume(ctx, at, handle, o)
	if err != nil {
		return nil, err
	}
	in.consumers = []*Consumer{first}
	in.reopen = func(concurrency int) (*Consumer, error) {
		o.Concurrency, o.Credit = concurrency, concurrency
		return cl.Consume(ctx, at, handle, o)
	}
	// Running work may wait for a temporary queue, or for a non-durable subscription that it makes during a drain.
	private := at.Temporary || !first.shared && cl.earlierCalls.Load() != nil
	if !private {
		cl.intakes.Store(in, nil)
	}
	// The application's context may outlive the runtime, and must not keep it.
	live, forget := context.WithCancel(ctx)
	detach := context.AfterFunc(cl.consuming, forget)
	context.AfterFunc(live, func() {
		detach()
		cl.intakes.Delete(in)
	})
	in.forget = forget
	return in, nil
}

// Close ends the intake, by calling end for each of its consumers.
func (in *Intake) Close(end func(*Consumer) error) (err error) {
	in.forget()
	in.mu.Lock()
	in.ended = true
	consumers := slices.Clone(in.consumers)
	in.mu.Unlock()
	for _, c := range slices.Backward(consumers) {
		if failure := end(c); failure != nil {
			err = failure
		}
	}
	return err
}

func (in *Intake) admit(wanted bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	open := wanted && in.onlyRequests.Load()
	if in.ended || in.opening.Load() || open == in.open {
		return
	}
	if !open {
		in.open = false
		in.consumers[len(in.consumers)-1].stop() // its contextEnded tells the node
		return
	}
	free := in.consumers[0].concurrency
	for _, c := range in.consumers {
		free -= len(c.running())
	}
	if free <= 0 {
		return
	}
	in.open = true
	in.opening.Store(true)
	go func() {
		defer in.opening.Store(false)
		c, err := in.reopen(free)
		if err != nil {
			return // the requests wait for the next run
		}
		in.mu.Lock()
		defer in.mu.Unlock()
		in.consumers = append(in.consumers, c)
		if in.ended {
			c.stop()
		}
	}()
}

// Busy implements layer.Work.
func (cl *Client) Busy() bool {
	for in := range cl.intakes.Range {
		if in.(*Intake).opening.Load() {
			return true
		}
	}
	if earlier := cl.earlierCalls.Load(); earlier != nil && cl.calls.hasAny(*earlier) {
		return true
	}
	cl.work.Lock()
	defer cl.work.Unlock()
	return cl.handlers > 0
}

// Calls implements layer.Work.
func (cl *Client) Calls() (calls []any) {
	for _, id := range cl.calls.all() {
		calls = append(calls, id)
	}
	return calls
}

// Admit implements layer.Work. A cycle of calls that has one to a name is broken by the listeners of that name.
func (cl *Client) Admit(_, own bool) {
	if cl.earlierCalls.Load() == nil {
		cl.earlierCalls.Store(new(cl.calls.all()))
	}
	for in := range cl.intakes.Range {
		in.(*Intake).admit(own)
	}
}
