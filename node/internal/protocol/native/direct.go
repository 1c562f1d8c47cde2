package native

import (
	"errors"
	"sync"

	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/storage/journal"
	"github.com/hyroute/hyroute/runtime/message"
)

// BeginSendAs serves a send for a client without a runtime, and returns as soon as the message's order is fixed. Call
// wait for the answer. Sends that are begun before the first call of wait share disk syncs. size counts against the
// rate limits.
//
// A durable node calls record, if it is not nil, and stores its changes to the journal atomically with the message. If
// a peer node then refuses the message, the undo function that record returned is called.
func (s *Service) BeginSendAs(
	login *auth.Login, q *message.DestinationRequest, body []byte, traceState string, size int,
	record func(at string) (undo func()),
) (wait func() (uint64, message.DestinationAnswer)) {
	d := &directSend{request: request{DestinationRequest: *q, service: s, login: login, body: body}}
	d.traceState = traceState
	var to destinations.Resolution
	d.err = login.MayUseDestinations()
	if d.err == nil {
		to, d.err = d.resolve(d.At, destinations.Send)
	}
	if d.err == nil {
		d.err = login.Allow(size)
	}
	if d.err != nil {
		return d.wait
	}
	if record != nil {
		d.record = func() { d.undo = record(to.Destination.String()) }
	}
	d.pending.Add(1)
	_ = d.put(to, true, d.finish) // the caller is told of a full queue, and repeats the call
	return d.wait
}

// A directSend is a send for which its caller waits.
type directSend struct {
	request
	undo    func()
	pending sync.WaitGroup
	at      string
	err     error
}

func (d *directSend) finish(at string, err error) {
	if d.undo != nil && err != nil && !errors.Is(err, journal.ErrStopped) {
		d.undo()
	}
	d.at = at
	d.err = err
	d.pending.Done()
}

func (d *directSend) wait() (uint64, message.DestinationAnswer) {
	d.pending.Wait()
	if d.err == nil {
		return 200, message.DestinationAnswer{At: d.at}
	}
	code, answer := errorAnswer(d.err)
	if errors.Is(d.err, journal.ErrStopped) {
		code = 503
		answer.Error = "RESOURCE"
		answer.Reason = "unavailable"
	}
	return code, answer
}
