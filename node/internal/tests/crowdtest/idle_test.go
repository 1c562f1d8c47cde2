package crowdtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/identity"
	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/internal/testbed/bubble"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/server"
)

// A countedConn counts reads and writes, each of which has at least one frame.
type countedConn struct {
	net.Conn
	frames *atomic.Int64
}

func (c countedConn) Read(b []byte) (int, error) {
	defer c.frames.Add(1)
	return c.Conn.Read(b)
}

func (c countedConn) Write(b []byte) (int, error) {
	c.frames.Add(1)
	return c.Conn.Write(b)
}

func connectCounted(node *bubble.Node) (*host.Runtime, *atomic.Int64) {
	frames := new(atomic.Int64)
	key := testclient.Must(identity.New())
	return node.Connect(host.Options{Key: key, Dial: func(ctx context.Context, network, at string) (net.Conn, error) {
		conn, err := node.Network.Dial(ctx, network, at)
		return countedConn{conn, frames}, err
	}}), frames
}

func TestAnIdleClientCostsOnlyItsHeartbeat(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		publisher := node.Connect(host.Options{})
		_, heartbeats := connectCounted(node)
		r, frames := connectCounted(node)
		var got, missed atomic.Int64
		countEvents[host.Missed](t, r, &missed)
		for range 8 {
			subscribe(t, r, "news", func(string) { got.Add(1) })
		}
		subscribe(t, r, "news", func(string) { got.Add(1) }, host.ConsumeOptions{Durable: "all"})
		_, err := r.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error {
			got.Add(1)
			return nil
		})
		testbed.Check(t, err)
		for _, idle := range []time.Duration{20 * time.Minute, 3 * time.Hour, time.Minute} { // keys last two hours
			testbed.Check(t, publisher.Topic("news").Publish(t.Context(), "hello"))
			testbed.Check(t, publisher.Queue("jobs").Send(t.Context(), "job"))
			time.Sleep(time.Second)
			if n := got.Swap(0); n != 10 || missed.Load() > 0 {
				t.Fatalf("%d of 10 messages arrived, with %d warnings", n, missed.Load())
			}
			time.Sleep(time.Minute)
			frames.Store(0)
			heartbeats.Store(0)
			time.Sleep(idle)
			slack := 4 + 4*int64(idle.Hours()) // the hourly new prekey may or may not take the place of a heartbeat
			if frames.Load() > heartbeats.Load()+slack || frames.Load() > int64(13*idle.Minutes()) {
				t.Errorf("%d frames in %v; a client with only a name has %d", frames.Load(), idle, heartbeats.Load())
			}
		}
	})
}

func TestDeliveriesShareOneReceipt(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		node := bubble.Start(t, server.Config{})
		publisher := node.Connect(host.Options{})
		r, frames := connectCounted(node)
		subscribe(t, r, "news", func(string) {})
		const messages = 5
		for range 2 { // the first round opens the session
			frames.Store(0)
			for range messages {
				testbed.Check(t, publisher.Topic("news").Publish(t.Context(), "hello"))
				time.Sleep(30 * time.Millisecond)
			}
			time.Sleep(time.Second)
		}
		if got := frames.Load(); got != messages+1 {
			t.Errorf("%d messages took %d frames", messages, got)
		}
	})
}

func TestAFailedHandlerGetsItsMessageAgain(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		r := bubble.Start(t, server.Config{}).Connect(host.Options{})
		calls := make(chan string, 10)
		_, err := r.Topic("news").Subscribe(t.Context(), func(m *host.Delivered) error {
			calls <- fmt.Sprint(m.Text(), " ", m.Redelivered)
			if m.Redelivered {
				return nil
			}
			time.Sleep(2 * time.Hour)
			return errors.New("failed")
		})
		testbed.Check(t, err)
		testbed.Check(t, r.Topic("news").Publish(t.Context(), "a"))
		time.Sleep(3 * time.Hour)
		var got []string
		for len(calls) > 0 {
			got = append(got, <-calls)
		}
		if !slices.Equal(got, []string{"a false", "a true"}) {
			t.Errorf("the handler got %q", got)
		}
	})
}

func TestAJobForAnIdleConsumerNeedsNoRenewal(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const delay = 100 * time.Millisecond
		node := bubble.Start(t, server.Config{})
		sender := node.Connect(host.Options{})
		worker, router := node.ConnectRouted(host.Options{})
		router.Down.SetShape(testbed.Shape{Rate: 10_000_000, Delay: delay, Buffer: 1_000_000})
		handled := make(chan time.Time, 1)
		_, err := worker.Queue("jobs").Consume(t.Context(), func(*host.Delivered) error {
			handled <- time.Now()
			return nil
		})
		testbed.Check(t, err)
		time.Sleep(8 * time.Minute)
		sent := time.Now()
		testbed.Check(t, sender.Queue("jobs").Send(t.Context(), "job"))
		if took := (<-handled).Sub(sent); took >= 2*delay {
			t.Errorf("the job began after %v", took)
		}
	})
}
