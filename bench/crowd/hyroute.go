package main

import (
	"context"
	"sync/atomic"

	"github.com/hyroute/hyroute/bench/internal/parallel"
	"github.com/hyroute/hyroute/host"
)

// A client is one Go runtime of a crowd.
type client struct {
	crowd   *crowd
	runtime *host.Runtime
	backend *host.Runtime // publishes to the topics
	told    atomic.Bool
}

func connectToHyroute(ctx context.Context, c *crowd) error {
	url := func(i int) string { return "ws://" + c.site.addresses[i%len(c.site.addresses)] + "/ws" }
	backend, err := host.Connect(ctx, url(0), host.Options{NoDirect: true})
	if err != nil {
		return err
	}
	return parallel.Each(c.clients, func(i int) error {
		runtime, err := host.Connect(ctx, url(i), host.Options{NoDirect: true, Dial: c.sockets.dial})
		if err != nil {
			return err
		}
		me := &client{crowd: c, runtime: runtime, backend: backend}
		go me.watch(ctx)
		enter := me.join
		if c.job == "topic" || c.job == "inbox" {
			enter = me.subscribe
		}
		for index := range c.each {
			name, first := c.channel(i, index)
			if err := enter(ctx, name, first); err != nil {
				return err
			}
		}
		return runtime.Ready(ctx)
	})
}

func (c *client) watch(ctx context.Context) {
	for event := range c.runtime.Events(ctx) {
		if _, missed := event.(host.Missed); missed {
			c.told.Store(true)
		}
	}
}

func (c *client) subscribe(ctx context.Context, name string, first bool) error {
	if first {
		// The default deadline applies, so a run fails where an application's publish would expire behind the crowd.
		c.crowd.addSender(func(text string) error { return c.backend.Topic(name).Publish(ctx, text) })
	}
	r := c.crowd.addReceiver(&c.told)
	_, err := c.runtime.Topic(name).Subscribe(ctx, func(m *host.Delivered) error {
		r.receive(m.Text())
		return nil
	})
	return err
}

func (c *client) join(ctx context.Context, name string, first bool) error {
	room, err := c.runtime.Join(ctx, name, host.JoinOptions{})
	if err != nil {
		return err
	}
	r := new(receiver) // of a member that gets no broadcasts
	if c.crowd.job == "rooms" && !first {
		r = c.crowd.addReceiver(&c.told)
	}
	go func() {
		for event := range room.Events(ctx) {
			switch event := event.(type) {
			case *host.RoomMessage:
				r.receive(event.Text())
			case *host.RoomGap:
				c.told.Store(true)
			}
		}
	}()
	if c.crowd.job == "logs" {
		return c.follow(ctx, room, first)
	}
	if first {
		c.crowd.addSender(func(text string) error { return room.Broadcast(ctx, text) })
	}
	return nil
}

func (c *client) follow(ctx context.Context, room *host.Room, first bool) error {
	const shown = 50
	log, err := room.OpenLog(ctx, host.RoomLogOptions{Last: shown})
	if err != nil {
		return err
	}
	if first {
		c.crowd.addSender(func(text string) error { return log.Append(ctx, text) })
	}
	if first && c.crowd.rate > 0 { // a writer sees its own entries without the node
		return nil
	}
	r := c.crowd.addReceiver(&c.told)
	go func() {
		for item, err := range log.Read(ctx, host.RoomLogReadOptions{Last: shown}) {
			if err != nil {
				c.crowd.fail(err)
			} else if item.Type == host.LogEntry {
				r.receive(item.Text())
			}
		}
	}()
	return nil
}
