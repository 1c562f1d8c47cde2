package federation_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

// A client is a local consumer of a peer's destination.
type client struct {
	broker.Consumer
	t *testing.T

	mu     sync.Mutex
	got    []*broker.Delivery
	credit int
	cause  error // of its end
}

func (p *pair) tryConsume(from address.Destination, o broker.ConsumerOptions) (c *client, err error) {
	c = &client{t: p.t}
	if c.Consumer, err = must(p.near.Queue(from)).Consume(c, o); err == nil {
		p.clients = append(p.clients, c)
	}
	return c, err
}

func (p *pair) consume(credit int) *client {
	c := must(p.tryConsume(farQueue, broker.ConsumerOptions{}))
	c.Grant(credit)
	return c
}

func (c *client) addCredit(change int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.credit += change
	if c.credit < 0 {
		c.t.Errorf("%d more deliveries than the credit allows", -c.credit)
	}
	return c.credit
}

func (c *client) Grant(deliveries int) {
	c.addCredit(deliveries)
	c.Consumer.Grant(deliveries)
}

func (c *client) Revoke(deliveries int) int {
	taken := c.Consumer.Revoke(deliveries)
	c.addCredit(-taken)
	return taken
}

func (c *client) Drain() int {
	unused := c.Consumer.Drain()
	if left := c.addCredit(-unused); left != 0 {
		c.t.Errorf("a drain has neither used nor returned a credit of %d", left)
	}
	return unused
}

func (c *client) Deliver(d *broker.Delivery) {
	c.addCredit(-1)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.got = append(c.got, d)
}

func (c *client) Ended(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cause = cause
}

func (c *client) endedBy() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// take returns the deliveries since the last call.
func (c *client) take() (got []*broker.Delivery) {
	c.mu.Lock()
	defer c.mu.Unlock()
	got, c.got = c.got, nil
	return got
}

// expect is take, and checks the messages' numbers.
func (c *client) expect(want ...int) []*broker.Delivery {
	c.t.Helper()
	got := c.take()
	var numbers []int
	for _, d := range got {
		numbers = append(numbers, numberOf(d.Message))
	}
	if !slices.Equal(numbers, want) {
		c.t.Fatalf("got the messages %v, want %v", numbers, want)
	}
	return got
}

func accept(deliveries []*broker.Delivery) {
	for _, d := range deliveries {
		d.Accept()
	}
}
