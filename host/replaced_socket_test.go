package host_test

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/node/server"
)

const answerDelay = 100 * time.Millisecond

// The socket is replaced before its login is answered, around that answer, or long after. The node parks a subscription
// and ends a consumer if the next socket is over 5 s late.
func TestConsumersGoOnAfterASocketIsReplaced(t *testing.T) {
	for _, age := range []time.Duration{answerDelay / 2, answerDelay, 3 * answerDelay / 2, time.Second} {
		for _, dialTime := range []time.Duration{0, 7 * time.Second} {
			t.Run(fmt.Sprintf("age %v, dial %v", age, dialTime), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { consumeAcrossReplacement(t, age, dialTime) })
			})
		}
	}
}

func consumeAcrossReplacement(t *testing.T, age, dialTime time.Duration) {
	ctx := t.Context()
	node := bubble.Start(t, server.Config{})
	sender := node.Connect(host.Options{})
	router := node.StartRouter()
	router.Down.SetShape(testbed.Shape{Rate: 10_000_000, Delay: answerDelay, Buffer: 1_000_000})
	var dials atomic.Int32
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		attempt := dials.Add(1)
		if attempt == 2 {
			time.Sleep(dialTime)
		}
		return node.Network.Dial(ctx, network, address)
	}
	receiver, err := host.Connect(ctx, router.URL, host.Options{NoDirect: true, Dial: dial})
	host.Check(t, err)
	defer receiver.Close()
	time.AfterFunc(age, func() { host.ReplaceSocket(receiver) })
	recovered := time.Now().Add(age + 10*time.Second)

	var received atomic.Int32
	count := func(*host.Delivered) error {
		received.Add(1)
		return nil
	}
	var subscribeErr, consumeErr error
	var requests sync.WaitGroup // both follow the login in its flight
	requests.Go(func() { _, subscribeErr = receiver.Topic("news").Subscribe(ctx, count) })
	requests.Go(func() { _, consumeErr = receiver.Queue("jobs").Consume(ctx, count) })
	requests.Wait()
	host.Check(t, subscribeErr)
	host.Check(t, consumeErr)

	// A message that is sent 10 s or more after the replacement arrives within a second.
	for round := int32(1); round <= 60; round++ {
		prompt := !time.Now().Before(recovered)
		host.Check(t, sender.Topic("news").Publish(ctx, "a"))
		host.Check(t, sender.Queue("jobs").Send(ctx, "b"))
		time.Sleep(time.Second)
		if prompt && received.Load() != 2*round {
			t.Fatalf("%d of %d messages have arrived", received.Load(), 2*round)
		}
	}
	if dials.Load() != 2 {
		t.Errorf("%d dials, want 2", dials.Load())
	}
}
