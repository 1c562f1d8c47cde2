package host_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

// The node parks a subscription and ends a consumer if the next socket is over 5 s late.
func TestConsumersGoOnAfterASocketIsReplacedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		node := bubble.Start(t, server.Config{})
		var dials atomic.Int32
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials.Add(1) == 2 {
				time.Sleep(7 * time.Second)
			}
			return node.Network.Dial(ctx, network, address)
		}
		sender, receiver := node.Connect(host.Options{}), node.Connect(host.Options{Dial: dial})
		var received atomic.Int32
		count := func(*host.Delivered) error {
			received.Add(1)
			return nil
		}
		_, err := receiver.Topic("news").Subscribe(ctx, count)
		host.Check(t, err)
		_, err = receiver.Queue("jobs").Consume(ctx, count)
		host.Check(t, err)

		host.ReplaceSocket(receiver)
		time.Sleep(10 * time.Second)
		host.Check(t, sender.Topic("news").Publish(ctx, "a"))
		host.Check(t, sender.Queue("jobs").Send(ctx, "b"))
		time.Sleep(time.Second)
		if received.Load() != 2 || dials.Load() != 2 {
			t.Errorf("%d messages after %d dials, want 2 of each", received.Load(), dials.Load())
		}
	})
}
