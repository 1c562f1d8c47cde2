package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/host"
)

const messageSize = 200

// A crowd is a room in which the first member broadcasts. Each member has its own runtime and connection.
type crowd struct {
	ctx      context.Context // its cause is the first failure
	fail     context.CancelCauseFunc
	runtimes []*host.Runtime
	sender   *host.Room
	sent     uint64
	awaited  atomic.Uint64 // the message that members report on arrived
	arrived  chan struct{}
}

// gather lets all members join at once, and returns when the sender lists them.
func gather(ctx context.Context, url string, size int) *crowd {
	c := &crowd{runtimes: make([]*host.Runtime, size), arrived: make(chan struct{}, size)}
	c.ctx, c.fail = context.WithCancelCause(ctx)
	var joins sync.WaitGroup
	for i := range size {
		joins.Go(func() { c.check(c.join(url, i)) })
	}
	joins.Wait()
	for c.ctx.Err() == nil && len(c.sender.Members()) < size {
		time.Sleep(10 * time.Millisecond)
	}
	return c
}

func (c *crowd) join(url string, i int) (err error) {
	if c.runtimes[i], err = host.Connect(c.ctx, url, host.Options{NoDirect: true, Domain: "localhost"}); err != nil {
		return err
	}
	room, err := c.runtimes[i].Join(c.ctx, "crowd", host.JoinOptions{State: i})
	if err != nil {
		return err
	}
	if i == 0 {
		c.sender = room
	}
	go c.listen(room)
	return nil
}

func (c *crowd) listen(room *host.Room) {
	var received uint64
	for event := range room.Events(c.ctx) {
		switch e := event.(type) {
		case *host.MemberJoined:
		case *host.RoomMessage:
			if received++; binary.BigEndian.Uint64(e.Bytes()) != received {
				c.fail(fmt.Errorf("message %d is missing or out of order", received))
			}
			if received == 1 && len(room.Members()) != len(c.runtimes) {
				c.fail(fmt.Errorf("a member lists %d members", len(room.Members())))
			}
			if received == c.awaited.Load() {
				c.arrived <- struct{}{}
			}
		default:
			c.fail(fmt.Errorf("unexpected event %T: %+[1]v", e))
		}
	}
}

func (c *crowd) check(err error) {
	if err != nil {
		c.fail(err)
	}
}

// broadcast sends messages and waits until every member has them all.
func (c *crowd) broadcast(count int) {
	c.awaited.Store(c.sent + uint64(count))
	value := make([]byte, messageSize)
	for i := 0; i < count && c.ctx.Err() == nil; i++ {
		c.sent++
		binary.BigEndian.PutUint64(value, c.sent)
		c.check(c.sender.Broadcast(c.ctx, value))
	}
	for range len(c.runtimes) - 1 {
		select {
		case <-c.arrived:
		case <-c.ctx.Done():
		}
	}
}

// cost returns the node's CPU time per delivery, and the deliveries per second.
func (c *crowd) cost(node *servers.Server, rounds, messages int) (microseconds, rate float64) {
	before, err := node.CPU()
	c.check(err)
	start := time.Now()
	for range rounds {
		c.broadcast(messages)
	}
	after, err := node.CPU()
	c.check(err)
	deliveries := float64(rounds * messages * (len(c.runtimes) - 1))
	return float64((after - before).Microseconds()) / deliveries, deliveries / time.Since(start).Seconds()
}

// close stops the node first, so that members are not told of each other's leaving.
func (c *crowd) close(stopNode func()) {
	stopNode()
	var group sync.WaitGroup
	for _, runtime := range c.runtimes {
		if runtime != nil {
			group.Go(func() { runtime.Close() })
		}
	}
	group.Wait()
}
