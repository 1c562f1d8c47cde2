package queues

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A Client is the queue layer of one runtime.
type Client struct {
	port      layer.Port
	endpoint  func() (layer.Endpoint, error) // sends the requests; its address proves which runtime they come from
	consumers atomic.Uint64
	holds     atomic.Bool // the node may have consumers or temporary queues of this run
	answered  atomic.Bool // the queue service has answered at least once, so it exists

	consuming     context.Context // ends when no more handlers may start
	stopConsuming context.CancelFunc

	work                     layer.Monitor // guards the following, and the running deliveries of all consumers
	handlers, requests, acks int           // in progress
	closed                   bool
}

// New returns a client, which opens its endpoint on first use.
func New(port layer.Port) *Client {
	x := &Client{port: port}
	x.consuming, x.stopConsuming = context.WithCancel(context.Background())
	x.endpoint = sync.OnceValues(func() (layer.Endpoint, error) {
		e, err := port.Open(port.Self().Runtime + "/destinations")
		if err == nil {
			e.Listen(func(*layer.Incoming) {})
		}
		return e, err
	})
	return x
}

func (x *Client) service() string { return "hyperty://" + x.port.Self().Domain + "/destinations" }

// awaitLogin returns an error if the node keeps refusing the runtime's tokens. Without this check, a request would wait
// until its deadline.
func (x *Client) awaitLogin(ctx context.Context) error {
	if node := x.port.Node(); node.Connected || !node.Renewable {
		return nil
	}
	ctx, cancel := x.port.WithDeadline(ctx)
	defer cancel()
	if err := x.port.Ready(ctx); !x.port.Node().Connected { // queues work even if the runtime's name is refused
		return err
	}
	return nil
}

// Send enqueues a message. It sets q.ID to a random value, so that the node can deduplicate retries.
func (x *Client) Send(ctx context.Context, q *message.DestinationRequest, body []byte) error {
	q.ID = rand.Text()
	_, err := x.Ask(ctx, q, body)
	return err
}

// Temporary creates a queue that ends with this runtime, and returns its name.
func (x *Client) Temporary(ctx context.Context) (string, error) {
	if err := x.awaitLogin(ctx); err != nil {
		return "", err
	}
	x.holds.Store(true)
	q := &message.DestinationRequest{Do: "temporary", At: address.Anycast.String(), Life: x.port.Self().Run}
	answer, err := x.Ask(ctx, q, nil)
	return answer.At, err
}

// Browse yields the waiting messages of a queue, page by page. An error ends the sequence.
func (x *Client) Browse(ctx context.Context, at, selector string) iter.Seq2[*message.QueuedMessage, error] {
	return func(yield func(*message.QueuedMessage, error) bool) {
		for q := (message.DestinationRequest{Do: "browse", At: at, Selector: selector}); ; {
			var page message.DestinationAnswer
			err := layer.WithFreshLogin(ctx, x.port, func() (err error) {
				if err = x.awaitLogin(ctx); err == nil {
					page, err = x.Ask(ctx, &q, nil)
				}
				return err
			})
			if err != nil {
				yield(nil, err)
			}
			if err != nil || len(page.Messages) == 0 {
				return
			}
			for i := range page.Messages {
				if !yield(&page.Messages[i], nil) {
					return
				}
			}
			q.Position = page.Position
		}
	}
}

// outgoing encodes a request. The client's endpoint must already be open.
func (x *Client) outgoing(q *message.DestinationRequest, body []byte) layer.Outgoing {
	from, _ := x.endpoint()
	head, _ := json.Marshal(q) // it has only strings, integers and booleans
	content := append(append(head, '\n'), body...)
	return layer.Outgoing{From: from.Address(), To: x.service(), RelayOnly: true, Body: content}
}

// acknowledge sends an accept or return request, and retries until it is delivered or the runtime stops. Retrying is
// necessary because the node holds an unsettled delivery for as long as this runtime lives. The caller must have
// incremented x.acks.
func (x *Client) acknowledge(m layer.Outgoing) {
	x.port.Send(m, func(err error) {
		if err == nil {
			x.work.Update(func() { x.acks-- })
		} else if code := layer.ErrorOf(err).Code; code != layer.Closed && code != layer.Superseded {
			x.port.After(retryDelay, func() { x.acknowledge(m) })
		}
	})
}

// Owns always reports false, because a restored send to a queue belongs to the application.
func (*Client) Owns(layer.Header) bool { return false }

// Receive ignores the packet, because the queue protocol has no control packets.
func (*Client) Receive(_ *layer.Incoming, done func(bool)) { done(true) }

// Flush stops starting handlers, and waits for the requests and acknowledgements in flight. It first gives running
// handlers layer.Grace to finish, because a handler often triggers the close just before it returns.
func (x *Client) Flush(ctx context.Context) error {
	x.stopConsuming()
	grace, cancel := context.WithTimeout(ctx, layer.Grace)
	defer cancel()
	x.work.Await(grace, func() bool { return x.handlers == 0 })
	x.work.Update(func() { x.closed = true })
	missing := 0
	pending := 0
	x.work.Await(ctx, func() bool {
		if x.acks+x.requests < pending {
			x.port.Flushes().Progressed()
		}
		missing = x.acks
		pending = x.acks + x.requests
		return pending == 0
	})
	if missing == 0 {
		return nil // the caller of an unanswered request gets an error itself
	}
	what := fmt.Sprintf("%d acknowledgements, so their messages will come again", missing)
	return layer.Undelivered(ctx, x.port, x.service(), what)
}

// Leave asks the node to release this runtime's consumers and temporary queues immediately.
func (x *Client) Leave(ctx context.Context) {
	if !x.holds.Load() || !x.port.Node().Connected {
		return
	}
	if _, err := x.endpoint(); err == nil {
		q := &message.DestinationRequest{Do: "leave", Life: x.port.Self().Run}
		_, _ = x.port.Request(ctx, x.outgoing(q, nil))() // on failure, the node releases them once the runtime is gone
	}
}

// Stop ends all consumers.
func (x *Client) Stop(*layer.Error) { x.stopConsuming() }
