package queues

import (
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/feed"
	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/runtime/message"
)

// An itemHead is that of a delivery, or else has only a place and perhaps a revision.
type itemHead struct {
	message.DestinationDelivery
	Place *positions.Place `json:"place"`
}

type packet = feed.Packet[itemHead]

// A topicFeed runs the handler of a non-durable subscription for the deliveries that come in a feed.
type topicFeed struct {
	feed.Receiver[itemHead]
	consumer *Consumer
	place    positions.Tracker
	progress feedProgress
	worker   *workerPool
	rest     atomic.Int64 // the deliveries behind the current one in its packet
}

func newTopicFeed(c *Consumer) *topicFeed {
	f := &topicFeed{consumer: c, worker: newWorkerPool(1)}
	f.Port = c.client.port
	f.Take = f.take
	f.progress.port = f.Port
	f.progress.send = f.sendProgress
	return f
}

func (f *topicFeed) take(p packet) {
	f.progress.packetArrived(&p)
	waits := f.worker.add(job{run: func() { f.handle(&p) }, messages: len(p.Items)})
	if waits || len(p.Items) > 1 {
		f.consumer.holdUp.Start()
	}
}

func (f *topicFeed) handle(p *packet) {
	c := f.consumer
	var head message.DestinationDelivery
	for i, item := range p.Items {
		f.rest.Store(int64(len(p.Items) - 1 - i))
		head = item.Head.DestinationDelivery
		head.Epoch = p.Owner
		head.Delivery = item.Number
		head.Follows = item.Follows
		head.Receipt = true
		isNew := c.seen.add(&head)
		if isNew {
			f.handleItem(&head, &item)
		}
		greets := item.Head.Place != nil && item.Number == p.Owner+1 // the node needs no word of its first place
		if isNew && !greets {
			f.progress.handled(item.Number)
		}
	}
	f.progress.packetDone(p)
}

func (f *topicFeed) handleItem(head *message.DestinationDelivery, item *feed.Item[itemHead]) {
	c := f.consumer
	if place := item.Head.Place; place != nil {
		c.checkMark(head)
		f.place.Reach(head.Epoch, *place)
		return
	}
	needed := f.place.Begin(head, item.Position)
	if !needed {
		c.checkMark(head)
		return
	}
	done := c.handle(head, item.Body, nil)
	if done {
		f.place.Handled(item.Position)
	}
}

// waiting counts the deliveries that the handler has not had. f may be nil.
func (f *topicFeed) waiting() int {
	if f == nil {
		return 0
	}
	return f.worker.waiting() + int(f.rest.Load())
}

// drain waits for the handler of what has arrived, because a later consumer on the node may have no feed.
func (f *topicFeed) drain() {
	if f.progress.current() != nil {
		done := make(chan struct{})
		f.worker.add(job{run: func() { close(done) }})
		<-done
	}
}

func (f *topicFeed) sendProgress(position message.FeedProgress, failed func()) {
	f.consumer.notify(&message.DestinationRequest{Progress: &position}, failed)
}
