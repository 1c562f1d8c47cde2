//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/history"
	"github.com/hyroute/hyroute/internal/testbed/timeouts"
)

const clientsPerQueue = 10

// Clients form a ring in which each sends to the next through the relay. Some also send to it through a queue. Half
// use the load balancer, and half a list of URLs.
type Clients struct {
	Log *Log

	balancer net.Listener
	runtimes []*host.Runtime
	stop     context.CancelFunc
	sending  sync.WaitGroup
}

// Start connects the clients and lets them send. Call Close even after an error.
func (c *Clients) Start(ctx context.Context, machines Machines, count int) (err error) {
	if c.balancer, err = balance(ctx, machines); err != nil {
		return err
	}
	return c.StartAt(ctx, count, host.Options{Domain: domain}, func(i int) string {
		if i%2 == 0 {
			return machines.rotate(i).list("ws://%s" + httpPort + "/ws")
		}
		return c.balancer.Addr().String()
	})
}

// StartAt is Start for any nodes. The clients are named c0, c1 and so on.
func (c *Clients) StartAt(ctx context.Context, count int, o host.Options, url func(client int) string) error {
	for i := range count {
		o.Name = fmt.Sprint("c", i)
		if err := c.connect(ctx, url(i), o); err != nil {
			return err
		}
	}
	sending, stop := context.WithCancel(ctx)
	c.stop = stop
	for i, from := range c.runtimes {
		to := c.runtimes[(i+1)%count]
		c.Log.expect(relayed, to.Address())
		c.sending.Go(func() { c.relay(sending, from, to.Address()) })
		if i%clientsPerQueue != 0 {
			continue
		}
		queue := fmt.Sprint("q", i)
		c.Log.expect(confirmations, queue)
		c.Log.expect(deliveries, queue)
		if _, err := to.Queue(queue).Consume(ctx, func(d *host.Delivered) error {
			c.Log.consumed(queue, d)
			return nil
		}); err != nil {
			return err
		}
		c.sending.Go(func() {
			for n := 0; pause(sending); n++ {
				id := fmt.Sprint(queue, "/", n)
				c.Log.produced(queue, id, from.Queue(queue).Send(ctx, id))
			}
		})
	}
	return nil
}

func (c *Clients) connect(ctx context.Context, url string, o host.Options) error {
	ctx, cancel := context.WithTimeout(ctx, timeouts.Long)
	defer cancel()
	o.NoDirect, o.Listener = true, func(m *host.Message) {
		c.Log.record(history.Record{End: m.To, Kind: history.Delivered, Message: m.Text(), From: m.From, To: m.To, Path: "relay"})
	}
	r, err := host.Connect(ctx, url, o)
	if err != nil {
		return err
	}
	c.runtimes = append(c.runtimes, r)
	return r.Ready(ctx)
}

func (c *Clients) relay(ctx context.Context, r *host.Runtime, to string) {
	from := r.Address()
	for n := 0; pause(ctx); n++ {
		id := fmt.Sprint(from, "#", n)
		c.Log.record(history.Record{End: from, Kind: history.Posted, Message: id, From: from, To: to})
		sent := r.Post(host.Draft{To: to, Value: id, Deadline: timeouts.Long})
		c.sending.Go(func() {
			<-sent.Done()
			result := history.Record{End: from, Kind: history.Settled, Message: id, Outcome: history.OutcomeDelivered}
			if _, err := sent.Result(); err != nil {
				failure, ok := errors.AsType[*host.Error](err)
				result.Outcome, result.Reason, result.Maybe = history.OutcomeRejected, err.Error(), ok && failure.Maybe
			}
			c.Log.record(result)
		})
	}
}

// AwaitTraffic waits until every relay flow and every queue has passed another message.
func (c *Clients) AwaitTraffic(ctx context.Context) error {
	since := time.Now()
	if err := await(ctx, "traffic", func() bool { return len(c.Log.stalled(since)) == 0 }); err != nil {
		return errors.Join(err, c.Stalled(since))
	}
	return nil
}

// Stalled returns an error that names the flows that have passed nothing since a time, or nil.
func (c *Clients) Stalled(since time.Time) error {
	if flows := c.Log.stalled(since); len(flows) > 0 {
		return fmt.Errorf("%d flows stand still: %v", len(flows), flows)
	}
	return nil
}

// Finish stops sending, and waits until all is settled and every confirmed queue message has been consumed.
func (c *Clients) Finish(ctx context.Context) error {
	c.stop()
	c.sending.Wait()
	return await(ctx, "confirmed queue messages", func() bool { return c.Log.Queues().Lost == 0 })
}

// Close disconnects the clients.
func (c *Clients) Close() {
	if c.stop != nil {
		c.stop()
	}
	for _, r := range c.runtimes {
		c.sending.Go(func() { r.Close() })
	}
	c.sending.Wait()
	if c.balancer != nil {
		c.balancer.Close()
	}
}
