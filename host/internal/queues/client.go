package queues

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/internal/positions"
	"github.com/hyroute/hyroute/internal/sendbatch"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A Client is the queue layer of one runtime.
type Client struct {
	port        layer.Port
	endpoint    func() (layer.Endpoint, error) // sends the requests; its address proves which runtime they come from
	consumers   atomic.Uint64
	started     sync.Map      // its keys are the running *Consumer
	holds       atomic.Bool   // the node may have consumers or temporary queues of this run
	holdsTopics atomic.Bool   // a topic service may have consumers of this run
	answered    atomic.Bool   // the queue service has answered at least once, so it exists
	changes     atomic.Uint64 // counts the changes through which a reply may be lost

	outages atomic.Uint64 // counts the ends of the connection

	heldReplies   heldReplies
	calls         waitingCalls
	topicServices topicServices

	intakes sync.Map // its keys are the *Intake that a drain closes
	// earlierCalls is set by a drain: the requests that were waiting when it began. Later ones might never cease.
	earlierCalls atomic.Pointer[[]string]

	consuming     context.Context // ends when no more handlers may start
	stopConsuming context.CancelFunc

	work                     layer.Monitor      // guards the following, and the running deliveries of all consumers
	handlers, requests, acks int                // in progress
	working                  map[*Consumer]bool // the consumers with unsettled deliveries
	closed                   bool
}

// New returns a client, which opens its endpoint on first use.
func New(port layer.Port) *Client {
	cl := &Client{port: port, working: map[*Consumer]bool{}}
	cl.consuming, cl.stopConsuming = context.WithCancel(context.Background())
	cl.endpoint = sync.OnceValues(func() (layer.Endpoint, error) {
		e, err := port.Open(port.Self().Runtime + "/destinations")
		if err == nil {
			e.Listen(cl.warnOfRefusal)
			port.Watch(cl.countChange) // for as long as the runtime lives
		}
		return e, err
	})
	return cl
}

// Waiting counts the deliveries that consumers have taken from their endpoints, and that wait for a handler.
func (cl *Client) Waiting() (n int) {
	for key := range cl.started.Range {
		c := key.(*Consumer)
		n += c.workers.waiting() + c.feed.waiting()
	}
	return n
}

func (cl *Client) service() string { return "hyperty://" + cl.port.Self().Domain + "/destinations" }

// awaitLogin returns an error if the node keeps refusing the runtime's tokens. Without this check, a request would wait
// until its deadline.
func (cl *Client) awaitLogin(ctx context.Context) error {
	if node := cl.port.Node(); node.Connected || !node.Renewable {
		return nil
	}
	ctx, cancel := cl.port.WithDeadline(ctx)
	defer cancel()
	if err := cl.port.Ready(ctx); !cl.port.Node().Connected { // queues work even if the runtime's name is refused
		return err
	}
	return nil
}

// withLogin makes a request once awaitLogin allows it. During the first login the request leaves at once, and is
// withdrawn if the node keeps refusing the tokens.
func (cl *Client) withLogin(ctx context.Context, request func(context.Context) error) error {
	if !cl.port.Node().Opening {
		if err := cl.awaitLogin(ctx); err != nil {
			return err
		}
		return request(ctx)
	}
	attempt, withdraw := context.WithCancel(ctx)
	defer withdraw()
	done := make(chan error, 1)
	go func() { done <- request(attempt) }()
	if err := cl.awaitLogin(ctx); err != nil {
		withdraw()
		<-done
		return err
	}
	return <-done
}

// Send enqueues a message. It sets request.ID to a random value, so that the node can deduplicate retries.
func (cl *Client) Send(ctx context.Context, request *message.DestinationRequest, body []byte) error {
	request.ID = rand.Text()
	_, err := cl.Ask(ctx, request, body)
	return err
}

// SendBatch is Send for a body with several messages. It also returns how many of them the node has taken.
func (cl *Client) SendBatch(ctx context.Context, request *message.DestinationRequest, body []byte) (int, error) {
	request.Do = sendbatch.Operation
	request.ID = rand.Text()
	answer, err := cl.Ask(ctx, request, body)
	if err == nil {
		return answer.Count, nil
	}
	if refusal := layer.ErrorOf(err).Answer; refusal != nil {
		_ = json.Unmarshal(refusal.Body, &answer) // without a count, none is confirmed
	}
	return answer.Count, err
}

// Temporary creates a queue that ends with this runtime, and returns its name.
func (cl *Client) Temporary(ctx context.Context) (string, error) {
	if err := cl.awaitLogin(ctx); err != nil {
		return "", err
	}
	cl.holds.Store(true)
	request := &message.DestinationRequest{Do: "temporary", At: address.Anycast.String(), Life: cl.port.Self().Run}
	answer, err := cl.Ask(ctx, request, nil)
	return answer.At, err
}

// Browse yields the waiting messages of a queue, page by page. An error ends the sequence.
func (cl *Client) Browse(ctx context.Context, at, selector string) iter.Seq2[*message.QueuedMessage, error] {
	return func(yield func(*message.QueuedMessage, error) bool) {
		for request := (message.DestinationRequest{Do: "browse", At: at, Selector: selector}); ; {
			var page message.DestinationAnswer
			err := layer.WithFreshLogin(ctx, cl.port, func() (err error) {
				if err = cl.awaitLogin(ctx); err == nil {
					page, err = cl.Ask(ctx, &request, nil)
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
			request.Position = page.Position
		}
	}
}

// A request is a message.DestinationRequest with the fields that only this package sets.
type request struct {
	*message.DestinationRequest
	positions.Request
	Try int `json:"try,omitempty"` // for a send: 1 for its first try, and 2 for one that may repeat it
	// Wait is how many ms a send may wait at the node. Reply marks the answer to a request.
	Wait  int64 `json:"wait,omitempty"`
	Reply bool  `json:"reply,omitempty"`
	// Call marks a send whose response is a worker's answer. Calls names such sends by correlation ID, in a
	// probe or a close. Again marks every try of a call but the first.
	Call  bool     `json:"call,omitempty"`
	Again bool     `json:"again,omitempty"`
	Calls []string `json:"calls,omitempty"`
	// Posted marks a reply that waits for no response. With To and Delivery, it also accepts that job.
	Posted bool `json:"posted,omitempty"`

	service string // "" for the queue owner's
}

// outgoing encodes a request to the queue owner. The client's endpoint must already be open.
func (cl *Client) outgoing(r *message.DestinationRequest) layer.Outgoing {
	return cl.encode(request{DestinationRequest: r}, nil)
}

func (cl *Client) encode(r request, body []byte) layer.Outgoing {
	from, _ := cl.endpoint()
	head, _ := json.Marshal(r) // it has only strings, integers and booleans
	content := append(append(head, '\n'), body...)
	return layer.Outgoing{
		From: from.Address(), To: cmp.Or(r.service, cl.service()), RelayOnly: true, Body: content, Total: r.Wait > 0,
		Lazy: r.Call && len(body) <= maxQuickReply,
	}
}

// acknowledge sends an accept, a return or a quickReply, and retries until it is delivered or the runtime stops.
// Retrying is necessary because the node holds an unsettled delivery for as long as this runtime lives. The caller must
// have incremented cl.acks. delivered runs with cl.work held.
func (cl *Client) acknowledge(m layer.Outgoing, delivered func()) {
	cl.port.Send(m, func(err error) {
		if err == nil {
			cl.work.Update(func() {
				cl.acks--
				delivered()
			})
		} else if code := layer.ErrorOf(err).Code; code != layer.Closed && code != layer.Superseded {
			cl.port.After(retryDelay, func() { cl.acknowledge(m, delivered) })
		}
	})
}

// Owns always reports false, because a restored send to a queue belongs to the application.
func (*Client) Owns(layer.Header) bool { return false }

// Receive ignores the packet, because the queue protocol has no control packets.
func (*Client) Receive(_ *layer.Incoming, done func(bool)) { done(true) }

// Flush stops starting handlers, and waits for the requests and acknowledgements in flight. It first gives running
// handlers layer.Grace to finish, because a handler often triggers the close just before it returns.
func (cl *Client) Flush(ctx context.Context) error {
	cl.stopConsuming()
	cl.hastenReceipts()
	grace, cancel := context.WithTimeout(ctx, layer.Grace)
	defer cancel()
	cl.work.Await(grace, func() bool { return cl.handlers == 0 })
	cl.work.Update(func() { cl.closed = true })
	missing := 0
	pending := 0
	cl.work.Await(ctx, func() bool {
		if cl.acks+cl.requests < pending {
			cl.port.Flushes().Progressed()
		}
		missing = cl.acks
		pending = cl.acks + cl.requests
		return pending == 0
	})
	if missing == 0 {
		return nil // the caller of an unanswered request gets an error itself
	}
	what := fmt.Sprintf("%d acknowledgements or replies, so their messages may come again", missing)
	return layer.Undelivered(ctx, cl.port, cl.service(), what)
}

// hastenReceipts sends a request without effect, whose receipt also covers the lazy acknowledgements before it.
func (cl *Client) hastenReceipts() {
	cl.work.Lock()
	waits := cl.acks > 0
	cl.work.Unlock()
	if waits && cl.port.Node().Connected {
		cl.port.Send(cl.outgoing(&message.DestinationRequest{Do: "accept"}), func(error) {})
	}
}

// Leave asks the node to release this runtime's consumers and temporary queues immediately.
func (cl *Client) Leave(ctx context.Context) {
	if node := cl.port.Node(); !cl.holds.Load() && !cl.holdsTopics.Load() || !node.Connected && !node.Opening {
		return
	}
	if _, err := cl.endpoint(); err != nil {
		return
	}
	var services []string
	if cl.holds.Load() {
		services = append(services, cl.service())
	}
	if service := cl.topicService(); service != nil && cl.holdsTopics.Load() {
		services = append(services, service.address)
	}
	leave := &message.DestinationRequest{Do: "leave", Life: cl.port.Self().Run, Running: cl.running()}
	for _, service := range services {
		wait := cl.port.Request(ctx, cl.encode(request{DestinationRequest: leave, service: service}, nil))
		defer wait() // if this fails, the node releases what the runtime holds once the runtime is gone
	}
}

// Stop ends all consumers.
func (cl *Client) Stop(*layer.Error) {
	cl.stopConsuming()
	cl.work.Update(func() { cl.closed = true })
}
