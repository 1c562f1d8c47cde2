package queues

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/message"
)

// The statuses with which the node ends a call that has no answer.
const (
	statusLost   = 410
	statusFailed = 424
)

// answerLost is the reason of a call that the node may have had. Such a call is not repeated.
const answerLost = "answer-lost"

// An Answer is the reply to a Request.
type Answer struct {
	Head *message.DestinationDelivery
	Body []byte
}

// Request makes a call: a send whose response is a worker's answer. It waits until the deadline of ctx, or else for
// layer.DefaultTimeout.
func (cl *Client) Request(ctx context.Context, r *message.DestinationRequest, body []byte) (Answer, error) {
	ctx, cancel := cl.port.WithDeadline(ctx)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	closed := &layer.Error{Code: layer.Closed, To: r.At}
	detach := context.AfterFunc(cl.consuming, func() { end(closed) })
	defer detach()

	r.ID = rand.Text()
	r.CorrelationID = rand.Text() // one worker must not be able to answer for another
	r.Life = cl.port.Self().Run
	cl.calls.add(r.CorrelationID)
	defer cl.calls.remove(r.CorrelationID)
	var response []byte
	err := cl.awaitConnection(ctx)
	if err == nil {
		cl.holds.Store(true)
		response, err = cl.exchange(ctx, request{DestinationRequest: r, Call: true}, body)
	}
	if err != nil {
		failed := *layer.ErrorOf(err)
		failed.To = r.At
		if context.Cause(ctx) == closed {
			failed = layer.Error{Code: layer.Closed, To: r.At, Maybe: failed.Maybe}
		} else if failed.Code == layer.Expired && failed.Maybe {
			failed.Code = layer.NoAnswer
		} else if failed.Code == layer.Cancelled && failed.Maybe {
			cl.withdraw(r.CorrelationID)
		}
		return Answer{}, &failed
	}
	head, content, err := readDelivery(response)
	return Answer{&head, content}, err
}

// withdraw frees the node of a call, which it would keep until the deadline.
func (cl *Client) withdraw(id string) {
	m := cl.encode(request{DestinationRequest: &message.DestinationRequest{Do: "close"}, Calls: []string{id}}, nil)
	m.Until = cl.consuming
	cl.port.Send(m, func(error) {})
}

// awaitConnection keeps a call from waiting in the session, where its time to live would not run.
func (cl *Client) awaitConnection(ctx context.Context) error {
	if cl.consuming.Err() != nil {
		return &layer.Error{Code: layer.Closed}
	}
	if node := cl.port.Node(); node.Connected || node.Opening {
		return nil
	}
	if err := cl.port.Ready(ctx); !cl.port.Node().Connected { // queues work even if the runtime's name is refused
		return err
	}
	return nil
}

func lostCall(at string) *layer.Error {
	cause := errors.New("the node has lost the answer, in a restart or a long outage")
	return &layer.Error{Code: layer.SessionReset, Reason: answerLost, To: at, Maybe: true, Err: cause}
}

// waitingCalls has the correlation IDs of the calls in progress, for a drain. The zero value is ready to use.
type waitingCalls struct {
	mu  sync.Mutex
	ids map[string]bool
}

func (w *waitingCalls) add(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ids == nil {
		w.ids = map[string]bool{}
	}
	w.ids[id] = true
}

func (w *waitingCalls) remove(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.ids, id)
}

func (w *waitingCalls) all() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.ids))
}

func (w *waitingCalls) hasAny(ids []string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(ids, func(id string) bool { return w.ids[id] })
}
