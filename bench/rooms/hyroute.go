package main

import (
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/host"
)

// A hyrouteCrowd has a whole Go runtime for each member.
type hyrouteCrowd struct {
	*crowd
	runtimes []*host.Runtime
	sender   *host.Room
	joinTime time.Duration // from the first connection attempt until every member listed all and had a message
}

// gatherHyroute starts a node, and lets all members connect and join at once.
func gatherHyroute(binary string, size int) (*hyrouteCrowd, error) {
	node, err := servers.Hyroute(binary, "")
	if err != nil {
		return nil, err
	}
	c := &hyrouteCrowd{crowd: newCrowd(&node.Process, size-1), runtimes: make([]*host.Runtime, size)}
	c.send = c.sendNumber
	start := time.Now()
	var joins sync.WaitGroup
	for i := range size {
		joins.Go(func() { c.check(c.join(node.HTTP, i)) })
	}
	joins.Wait()
	for c.ctx.Err() == nil && len(c.sender.Members()) < size {
		time.Sleep(10 * time.Millisecond)
	}
	c.broadcast(1)
	c.joinTime = time.Since(start)
	if err := c.err(); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *hyrouteCrowd) join(url string, i int) error {
	runtime, err := host.Connect(c.ctx, url, host.Options{NoDirect: true, Domain: "localhost"})
	if err != nil {
		return err
	}
	c.runtimes[i] = runtime
	room, err := runtime.Join(c.ctx, "crowd", host.JoinOptions{State: i})
	if err != nil {
		return err
	}
	if i == 0 {
		c.sender = room
	}
	go c.listen(room)
	return nil
}

func (c *hyrouteCrowd) listen(room *host.Room) {
	var received uint64
	for event := range room.Events(c.ctx) {
		switch e := event.(type) {
		case *host.MemberJoined:
		case *host.RoomMessage:
			received++
			if received == 1 && len(room.Members()) != len(c.runtimes) {
				c.fail(fmt.Errorf("a member lists %d members", len(room.Members())))
			}
			c.receive(received, binary.BigEndian.Uint64(e.Bytes()))
		default:
			c.fail(fmt.Errorf("unexpected event %T: %+[1]v", e))
		}
	}
}

func (c *hyrouteCrowd) sendNumber(number uint64) error {
	value := make([]byte, messageSize)
	binary.BigEndian.PutUint64(value, number)
	return c.sender.Broadcast(c.ctx, value)
}

func (c *hyrouteCrowd) close() {
	c.crowd.close()
	var group sync.WaitGroup
	for _, runtime := range c.runtimes {
		if runtime != nil {
			group.Go(func() { runtime.Close() })
		}
	}
	group.Wait()
}
