package queues

import (
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/feed"
	"github.com/hyroute/hyroute/runtime/message"
)

type packet = feed.Packet[message.DestinationDelivery]

// A topicFeed runs the handler of a plain subscription for the deliveries that come in a feed.
type topicFeed struct {
	feed.Receiver[message.DestinationDelivery]
	consumer *Consumer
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
		head = *item.Head
		head.Epoch = p.Owner
		head.Delivery = item.Number
		head.Follows = item.Follows
		head.Receipt = true
		isNew := c.seen.add(&head)
		if isNew {
			c.handle(&head, item.Body, nil)
			f.progress.handled(item.Number)
		}
	}
	f.progress.packetDone(p)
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
