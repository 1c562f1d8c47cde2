package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/internal/testbed/process"
)

const (
	messageSize = 200
	// crowdTimeout ends a run in which a message never arrives.
	crowdTimeout = 5 * time.Minute
)

// A crowd is a server with one room, in which the first member broadcasts numbered messages. Each member has its own
// connection.
type crowd struct {
	server    *process.Process
	receivers int                       // how many members get each message
	send      func(number uint64) error // may return before the server has the message

	ctx     context.Context // its cause is the first failure
	fail    context.CancelCauseFunc
	timeout *time.Timer
	sent    uint64
	awaited atomic.Uint64 // the message that members report on arrived
	arrived chan struct{}
}

func newCrowd(server *process.Process, receivers int) *crowd {
	c := &crowd{server: server, receivers: receivers, arrived: make(chan struct{}, receivers)}
	c.ctx, c.fail = context.WithCancelCause(context.Background())
	c.timeout = time.AfterFunc(crowdTimeout, func() { c.fail(fmt.Errorf("not finished after %v", crowdTimeout)) })
	return c
}

func (c *crowd) check(err error) {
	if err != nil {
		c.fail(err)
	}
}

// err returns the first failure.
func (c *crowd) err() error { return context.Cause(c.ctx) }

// receive checks that a member's nth message has the number n.
func (c *crowd) receive(n, number uint64) {
	if number != n {
		c.fail(fmt.Errorf("message %d is missing or out of order", n))
		return
	}
	if n == c.awaited.Load() {
		c.arrived <- struct{}{}
	}
}

// broadcast sends messages and waits until every member has them all.
func (c *crowd) broadcast(count int) {
	c.awaited.Store(c.sent + uint64(count))
	for i := 0; i < count && c.ctx.Err() == nil; i++ {
		c.sent++
		c.check(c.send(c.sent))
	}
	for range c.receivers {
		select {
		case <-c.arrived:
		case <-c.ctx.Done():
		}
	}
}

// cpu returns the server's CPU time so far.
func (c *crowd) cpu() time.Duration {
	used, err := c.server.CPU()
	c.check(err)
	return used
}

// close stops the server first, so that members are not told of each other's leaving.
func (c *crowd) close() {
	c.server.Close()
	c.timeout.Stop()
	c.fail(nil)
}
