package host

import (
	"context"
	"iter"

	"github.com/hyroute/hyroute/runtime/message"
)

// BrowseOptions are the options of Queue.Browse.
type BrowseOptions struct {
	Selector string // as in ConsumeOptions
}

// Browse yields the waiting messages in delivery order, and leaves them in the queue. An error ends the sequence.
func (q Queue) Browse(ctx context.Context, o ...BrowseOptions) iter.Seq2[*Delivered, error] {
	return func(yield func(*Delivered, error) bool) {
		if q.err != nil {
			yield(nil, q.badName())
			return
		}
		var selector string
		if len(o) > 0 {
			selector = o[0].Selector
		}
		for m, err := range q.runtime.layers.queues.Browse(ctx, q.name.String(), selector) {
			if err != nil {
				yield(nil, publicError(err))
				return
			}
			head := message.DestinationDelivery{From: m.From, User: m.User, Info: m.Info, Properties: m.Properties}
			if !yield(newDelivered(&head, m.Body), nil) {
				return
			}
		}
	}
}
