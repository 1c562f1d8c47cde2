package main

import (
	"context"
	"sync/atomic"

	"github.com/hyroute/hyroute/bench/internal/centrifugo"
	"github.com/hyroute/hyroute/bench/internal/parallel"
)

func connectToCentrifugo(ctx context.Context, c *crowd) error {
	at := c.site.addresses[0]
	for index := range c.each { // subscribers that create a channel's history together get different epochs
		name, _ := c.channel(0, index)
		if err := centrifugo.Publish(ctx, at, name, "0"); err != nil {
			return err
		}
	}
	return parallel.Each(c.clients, func(i int) error {
		subscriber, err := centrifugo.Connect(ctx, at, c.sockets.dial)
		if err != nil {
			return err
		}
		for index := range c.each {
			name, first := c.channel(i, index)
			r := c.addReceiver(new(atomic.Bool))
			if first {
				c.addSender(func(text string) error { return centrifugo.Publish(ctx, at, name, text) })
			}
			if err := subscriber.Subscribe(ctx, name, r.receive); err != nil {
				return err
			}
		}
		go func() { c.fail(subscriber.Listen(ctx)) }()
		return nil
	})
}
