package host

import (
	"context"

	"github.com/hyroute/hyroute/host/internal/queues"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// Consumer receives the messages of a queue or topic until Close, or until its context ends.
type Consumer struct{ intake *queues.Intake }

func (d destination) consume(
	ctx context.Context, handler func(*Delivered) error, given []ConsumeOptions,
) (*Consumer, error) {
	if d.err != nil {
		return nil, d.badName()
	}
	if handler == nil {
		return nil, badOption("consume %s: handler must not be nil", d.name)
	}
	var o ConsumeOptions
	if len(given) > 0 {
		o = given[0]
	}
	if err := checkConcurrency(o.Concurrency); err != nil {
		return nil, err
	}
	ownSubscription := d.name.Routing == address.Multicast && d.name.Queue == "" && d.name.Host == ""
	if o.Durable != "" && ownSubscription && !d.runtime.keyLasts {
		return nil, badOption("subscribe %s: a durable subscription belongs to the runtime's key, which is new on each "+
			"run; set Options.Store or Options.Key, or consume a named queue such as TOPIC::%s", d.name, o.Durable)
	}
	handle := func(head *message.DestinationDelivery, body []byte, replies *queues.Replies) error {
		if d.name.Routing == address.Multicast && d.name.Queue == "" { // a job is no copy: dropping it would lose it
			if admitted, err := d.runtime.admitsFromService(message.ServiceName, head.User); !admitted {
				return err
			}
		}
		return handler(d.runtime.delivered(head, body, replies))
	}
	c, err := d.runtime.layers.queues.NewIntake(ctx, d.name, handle, queues.Options{
		Durable: o.Durable, Credit: o.Credit, Priority: o.Priority, Concurrency: o.Concurrency, Selector: o.Selector,
		Observe: o.Internal.Observe,
	})
	if err != nil {
		return nil, publicError(err)
	}
	return &Consumer{c}, nil
}

// Close stops consuming. Unhandled messages go to other consumers, and running handlers keep theirs for as long as the
// runtime lives. With Concurrency, Close waits up to 5 s for all handlers but one. A durable subscription remains.
func (c *Consumer) Close(ctx context.Context) error { return c.close(ctx, false) }

// CloseAndWait is Close, but waits until all handlers have returned and the node has their results. It fails if ctx
// ends first, and the handlers then go on. A handler must not call it.
func (c *Consumer) CloseAndWait(ctx context.Context) error {
	return publicError(c.intake.Close(func(each *queues.Consumer) error { return each.CloseAndWait(ctx) }))
}

// Forget is Close, and also deletes a durable subscription.
func (c *Consumer) Forget(ctx context.Context) error { return c.close(ctx, true) }

func (c *Consumer) close(ctx context.Context, forget bool) error {
	return publicError(c.intake.Close(func(each *queues.Consumer) error { return each.Close(ctx, forget) }))
}
