package queues

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

var errAnswerLost = errors.New("the node lost the answers to this runtime, in a restart or a long outage")

// An Answer is the reply to a Request.
type Answer struct {
	Head *message.DestinationDelivery
	Body []byte
}

// answers is the temporary queue that all requests of a runtime share.
type answers struct {
	client *Client

	mu       sync.Mutex
	at       string // empty until the first request
	consumer *Consumer
	checked  uint64       // Client.changes when the node last had the consumer
	attempt  *preparation // nil unless one is under way
	waiting  map[string]*caller
}

// A preparation creates or checks the queue, for all requests that arrive meanwhile.
type preparation struct {
	done chan struct{}
	err  error
}

type caller struct {
	answer Answer // set before end is called
	end    context.CancelCauseFunc
}

// Request sends a message, and waits for the answer with its correlation ID. timeLeft is that of ctx, if it has a
// deadline, and otherwise layer.DefaultTimeout.
func (cl *Client) Request(
	ctx context.Context, request *message.DestinationRequest, body []byte, timeLeft time.Duration,
) (Answer, error) {
	due := cl.port.Now().Add(timeLeft)
	ctx, cancel := cl.port.WithDeadline(ctx)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	closed := &layer.Error{Code: layer.Closed, To: request.At, Maybe: true}
	detach := context.AfterFunc(cl.consuming, func() { end(closed) })
	defer detach()

	at, err := cl.answers.prepare(ctx)
	if err != nil {
		failed := *layer.ErrorOf(err)
		if cl.consuming.Err() != nil {
			failed = *closed
		}
		failed.To = request.At
		failed.Maybe = false
		return Answer{}, &failed
	}
	request.ReplyTo = at
	request.CorrelationID = rand.Text() // one responder must not be able to answer for another
	limitTTL(request, due.Sub(cl.port.Now()))
	c := &caller{end: end}
	cl.answers.add(request.CorrelationID, c)
	sendErr := cl.Send(ctx, request, body)
	if sendErr == nil {
		<-ctx.Done()
	}
	cl.answers.remove(request.CorrelationID)

	switch cause := context.Cause(ctx); {
	case c.answer.Head != nil:
		return c.answer, nil
	case cause == closed:
		return Answer{}, closed
	case cause == errAnswerLost:
		return Answer{}, &layer.Error{Code: layer.SessionReset, To: request.At, Maybe: true, Err: cause}
	case sendErr != nil:
		return Answer{}, sendErr
	}
	failed := layer.WaitError(ctx, cl.port)
	failed.To = request.At
	if failed.Code == layer.Expired {
		failed.Code = layer.NoAnswer
	}
	return Answer{}, failed
}

// limitTTL lets a request expire when its caller stops waiting.
func limitTTL(request *message.DestinationRequest, timeLeft time.Duration) {
	left := max(timeLeft.Milliseconds(), 1)
	if request.TTL == 0 || left < request.TTL {
		request.TTL = left
	}
}

// prepare returns the queue's name once the runtime is connected and the node has the queue. Otherwise a request's time
// to live would begin late, or its answer could arrive before the queue is back after a restart.
func (a *answers) prepare(ctx context.Context) (at string, err error) {
	cl := a.client
	if cl.consuming.Err() != nil {
		return "", &layer.Error{Code: layer.Closed}
	}
	node := cl.port.Node()
	away := !node.Connected && !node.Opening
	if away {
		err = cl.port.Ready(ctx)
	}
	if err != nil && !cl.port.Node().Connected { // queues work even if the runtime's name is refused
		return "", err
	}
	if attempt := a.begin(away); attempt != nil {
		select {
		case <-attempt.done:
		case <-ctx.Done():
			return "", layer.WaitError(ctx, cl.port)
		}
		if attempt.err != nil {
			return "", attempt.err
		}
	}
	return a.name(), nil
}

// begin returns the preparation to wait for, or nil if none is needed.
func (a *answers) begin(wasAway bool) *preparation {
	a.mu.Lock()
	defer a.mu.Unlock()
	current := a.consumer != nil && a.checked == a.client.changes.Load() && !wasAway
	if a.attempt != nil || current {
		return a.attempt
	}
	attempt := &preparation{done: make(chan struct{})}
	a.attempt = attempt
	go func() {
		attempt.err = a.open()
		a.mu.Lock()
		defer a.mu.Unlock()
		a.attempt = nil
		close(attempt.done)
	}()
	return attempt
}

// open creates the queue and its consumer, or renews them. Only one call runs at a time.
func (a *answers) open() (err error) {
	cl := a.client
	if a.at == "" {
		at, err := cl.Temporary(cl.consuming)
		if err != nil {
			return err
		}
		a.mu.Lock()
		a.at = at
		a.mu.Unlock()
	}
	changes := cl.changes.Load()
	consumer := a.consumer
	if consumer == nil {
		consumer, err = a.consume()
	} else {
		err = consumer.lease.renew(cl.consuming)
	}
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.consumer = consumer
	a.checked = changes
	return nil
}

func (a *answers) consume() (*Consumer, error) {
	queue, err := address.Queue(a.at)
	if err != nil {
		return nil, err
	}
	return a.client.Consume(a.client.consuming, queue, a.receive, Options{})
}

func (a *answers) name() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.at
}

func (a *answers) add(id string, c *caller) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting == nil {
		a.waiting = map[string]*caller{}
	}
	a.waiting[id] = c
}

func (a *answers) remove(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.waiting, id)
}

// awaited returns the correlation IDs of the requests that wait.
func (a *answers) awaited() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.waiting))
}

func (a *answers) awaitsAny(ids []string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(ids, func(id string) bool { return a.waiting[id] != nil })
}

// receive drops an answer that nobody waits for, because it is late or a duplicate.
func (a *answers) receive(head *message.DestinationDelivery, body []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.waiting[head.CorrelationID]; c != nil {
		delete(a.waiting, head.CorrelationID)
		c.answer = Answer{head, body}
		c.end(nil)
	}
	return nil
}

// lost fails the requests that have left.
func (a *answers) lost() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.waiting {
		c.end(errAnswerLost)
	}
}

// An answersPort passes the warning Missed about the queue for answers to the callers, instead of the application.
type answersPort struct {
	layer.Port
	answers *answers
}

// Warn implements layer.Port.
func (p answersPort) Warn(problem error) {
	if missed, ok := problem.(*Missed); ok && missed.Topic == p.answers.name() {
		p.answers.lost()
	} else {
		p.Port.Warn(problem)
	}
}
