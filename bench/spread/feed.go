//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/sleep"
)

// A publishFunc returns when the server has confirmed the message.
type publishFunc func(ctx context.Context, text string) error

// A feed publishes numbered messages to one topic. It awaits each, so that their order is defined.
type feed struct {
	crowd     *crowd
	topic     string
	publish   publishFunc
	confirmed atomic.Int64
	refused   int
}

// newFeed connects the publisher of the nth topic.
func (c *crowd) newFeed(n int) (f *feed, err error) {
	ctx, cancel := context.WithTimeout(c.ctx, *patience)
	defer cancel()
	f = &feed{crowd: c, topic: fmt.Sprint("feed.", n)}
	f.publish, err = c.subject.publisher(ctx, c, c.site.address(n), f.topic)
	return f, err
}

func (f *feed) published() int { return int(f.confirmed.Load()) }

func (f *feed) publishNext() error {
	ctx, cancel := context.WithTimeout(f.crowd.ctx, *patience)
	defer cancel()
	n := f.published() + 1
	err := f.publish(ctx, message(n))
	if err != nil {
		return fmt.Errorf("publish message %d to %s: %w", n, f.topic, err)
	}
	f.confirmed.Add(1)
	return nil
}

// run makes count attempts, or ends with ctx. After a late one it catches up with its schedule. It goes on after a
// refusal, so that subscribers still get live messages, and fails only at its end.
func (f *feed) run(ctx context.Context, start time.Time, rate float64, count int) (refusal error) {
	for n := range count {
		_ = sleep.For(ctx, time.Until(start.Add(time.Duration(n)*period(rate))))
		if ctx.Err() != nil {
			break
		}
		err := f.publishNext()
		if isRefusal(err) {
			f.refused++
			refusal = cmp.Or(refusal, err)
		} else if err != nil {
			return errors.Join(refusal, err)
		}
	}
	return refusal
}

// isRefusal reports whether a message has certainly reached nobody, so that its number is still free.
func isRefusal(err error) bool {
	failure, found := errors.AsType[*host.Error](err)
	return found && failure.Code == host.Refused && !failure.Maybe
}

func period(rate float64) time.Duration { return time.Duration(float64(time.Second) / rate) }
