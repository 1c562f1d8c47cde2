package main

import (
	"context"
	"sync/atomic"

	"github.com/hyroute/hyroute/host"
)

const (
	backlogMessages = 16384
	backlogBytes    = 32 << 20
)

// A tailBacklog holds a topic's messages until they are printed. It drops new ones when it is full, because a
// subscriber that waits for a pager would fill its queue at the node, which may then refuse the topic's publishers.
type tailBacklog struct {
	messages chan *host.Delivered
	bytes    atomic.Int64
	dropped  atomic.Bool
}

func newTailBacklog() *tailBacklog {
	return &tailBacklog{messages: make(chan *host.Delivered, backlogMessages)}
}

// add is the subscription's handler, whose calls do not overlap. It never waits.
func (b *tailBacklog) add(d *host.Delivered) error {
	if len(b.messages) == backlogMessages || b.bytes.Load() >= backlogBytes {
		b.dropped.Store(true)
		return nil
	}
	b.bytes.Add(sizeOfDelivery(d))
	b.messages <- d
	return nil
}

// printTo prints messages until ctx ends.
func (b *tailBacklog) printTo(ctx context.Context, output *tailOutput) {
	for {
		select {
		case <-ctx.Done():
			return
		case d := <-b.messages:
			b.bytes.Add(-sizeOfDelivery(d))
			output.print(topicLine(d))
		}
		dropped := b.dropped.Swap(false)
		if dropped {
			output.missed(tailLine{Reason: "slow"}, "the output is read too slowly, so some later messages are left out")
		}
	}
}

func sizeOfDelivery(d *host.Delivered) int64 {
	size := len(d.Body)
	for name, value := range d.Headers {
		size += len(name) + len(value)
	}
	return int64(size)
}
