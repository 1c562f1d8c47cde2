package native

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/budget"
	"github.com/hyroute/hyroute/node/internal/protocol/correlation"
)

const (
	// callCost estimates the memory of a waiting call, with the runtime's record of its request.
	callCost = 1 << 10
	// callSlack keeps a call beyond its deadline, so that its client notices the deadline first.
	callSlack = 5 * time.Second
)

var (
	errAnswerLost = errors.New("the node has lost the answer, in a restart or a long outage")
	errOtherRun   = errors.New("another run of this client is connected")
)

// A call is a send whose response is a worker's answer. Its methods do nothing if it is nil.
type call struct {
	answers *answers
	id      string // the correlation ID
	expiry  *time.Timer
	sending atomic.Bool // its message was passed on, and was not taken for a repeat

	// Guarded by answers.mu.
	responder Responder
	answer    *broker.Delivery // nil until it has come
}

// beginCall makes a send with Call wait for its answer. A repeat takes the place of its earlier try.
func (r *request) beginCall() (err error) {
	if !r.Call {
		return nil
	}
	if r.CorrelationID == "" || len(r.CorrelationID) > maxRequestID || r.Wait <= 0 || r.Posted {
		return fmt.Errorf("a call needs wait, and a correlationId of up to %d bytes", maxRequestID)
	}
	s := r.service
	// A call that a store has restored may arrive after the requests of the new run, and must not end that. Only a run
	// that lives repeats its call.
	if c := s.client(r.runtime); c != nil && c.runID != r.Life && !c.replaced && !r.Again {
		return errOtherRun
	}
	c := s.currentClient(r.runtime, r.Life, r.login)
	if c.answers == nil {
		if c.answers, err = r.openAnswers(c); err != nil {
			return err
		}
	}
	wait := time.Duration(min(r.Wait, int64(math.MaxInt64/2/time.Millisecond))) * time.Millisecond
	r.call, err = c.answers.add(correlation.JSON.Data(r.CorrelationID), wait+callSlack, r.responder)
	return err
}

func (a *answers) add(id string, wait time.Duration, responder Responder) (*call, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if c := a.calls[id]; c != nil {
		c.responder = responder
		return c, nil
	}
	if err := a.service.Budget.Reserve(budget.Buffers, callCost, callCost*len(a.calls)); err != nil {
		return nil, err
	}
	c := &call{answers: a, id: id, responder: responder}
	c.expiry = time.AfterFunc(wait, c.forget)
	a.calls[id] = c
	return c, nil
}

func (c *call) noteSending() {
	if c != nil {
		c.sending.Store(true)
	}
}

// noteSent follows the confirmation of the call's message. If that was a repeat of a call which the node no longer has,
// the answer goes to a queue that has ended, or has been sent.
func (c *call) noteSent() {
	if !c.sending.Load() {
		c.fail(errAnswerLost)
	}
}

// fail responds with an error, and ends the call.
func (c *call) fail(cause error) {
	c.answers.mu.Lock()
	responder, waits := c.responder, c.answers.calls[c.id] == c
	c.answers.mu.Unlock()
	if waits {
		responder.Reply(errorAnswer(cause))
		c.forget()
	}
}

// forget ends the call, and removes its answer from the queue.
func (c *call) forget() {
	if c == nil {
		return
	}
	a := c.answers
	a.mu.Lock()
	answer, waits := c.answer, a.calls[c.id] == c
	if waits {
		c.expiry.Stop()
		c.answer = nil
		delete(a.calls, c.id)
		a.service.Budget.Release(budget.Buffers, callCost)
	}
	a.mu.Unlock()
	if answer != nil {
		a.discard(answer)
	}
}

// serveCalls answers a probe with those of its calls that the node still has. A call stays until its client has the
// response, so the others are lost. A close ends the calls, whose callers no longer wait.
func (r *request) serveCalls() {
	var answer struct {
		Calls []string `json:"calls,omitempty"`
	}
	if c := r.service.client(r.runtime); c != nil && c.answers != nil {
		for _, id := range r.Calls {
			if found := c.answers.find(correlation.JSON.Data(id)); r.Do == "close" {
				found.forget()
			} else if found != nil {
				answer.Calls = append(answer.Calls, id)
			}
		}
	}
	r.replyWhenStored(200, answer)
}

func (a *answers) find(id string) *call {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.calls[id]
}
