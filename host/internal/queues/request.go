package queues

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host/internal/layer"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	// maxRetries limits the retries to a queue service that has never answered, to about the duration of a failover. A
	// service that is known to exist is retried until the deadline.
	maxRetries = 30
	retryDelay = 500 * time.Millisecond

	probeDelay     = 2 * time.Second
	peerProbeDelay = 12 * time.Second // the node answers for a peer node out of order, after at most 10 s
)

var errReplyLost = errors.New("the node restarted before it answered")

// reasonsByStatus supplies the reason for older nodes, which send only a status.
var reasonsByStatus = map[uint64]string{
	400: "bad-request", 401: "login-required", 403: "forbidden", 404: "not-found", 503: "unavailable",
}

// newerOperations maps each operation that older nodes do not know to the features that need it, for error messages.
var newerOperations = map[string]string{
	message.SendExtended:    "Values, Priority, Delay, MessageID, Type and Timestamp",
	message.ConsumeExtended: "selectors",
	"browse":                "browsing",
}

// Ask makes a request, and repeats it if the node has restarted.
func (x *Client) Ask(
	ctx context.Context, q *message.DestinationRequest, body []byte,
) (message.DestinationAnswer, error) {
	var answer message.DestinationAnswer
	if _, err := x.endpoint(); err != nil {
		return answer, err
	}
	closed := false
	x.work.Update(func() {
		closed = x.closed
		x.requests++
	})
	defer x.work.Update(func() { x.requests-- })
	if closed {
		return answer, &layer.Error{Code: layer.Closed, To: q.At}
	}
	ctx, cancel := x.port.WithDeadline(ctx) // one deadline for all tries
	defer cancel()
	m := x.outgoing(q, body)
	maybe := false
	err := layer.Retry(ctx, x.port, func() error {
		reply, err := x.try(ctx, m, q.At)
		if err == nil {
			x.answered.Store(true)
			return json.Unmarshal(reply.Body, &answer)
		}
		failed := explain(q, *layer.ErrorOf(err))
		maybe = maybe || failed.Maybe
		failed.Maybe = maybe
		return failed
	}, x.pause)
	return answer, err
}

// pause returns the delay before retrying after an error that may be due to a restart or failover of the node. It
// returns 0 if the error is final.
func (x *Client) pause(e *layer.Error, tries int) time.Duration {
	exists := e.Maybe || x.answered.Load()
	if e.Code == layer.SessionReset || e.Code == layer.NoSuchRuntime && tries <= maxRetries ||
		exists && e.Passing() && e.Code != layer.Expired {
		return retryDelay
	}
	return 0
}

// try sends the request once, and fails with SessionReset if the reply is lost. The node answers in order, so the reply
// is lost if a later probe is answered first. A timeout could not distinguish a lost reply from a slow link or disk.
func (x *Client) try(ctx context.Context, m layer.Outgoing, at string) (*layer.Incoming, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	delay := probeDelay
	if _, rest, uri := strings.Cut(at, "://"); uri && !strings.HasPrefix(rest, "/") {
		delay = peerProbeDelay
	}
	defer x.port.After(delay, func() {
		probe := x.outgoing(&message.DestinationRequest{Do: "accept"}, nil) // names no delivery, so it has no effect
		probe.Deadline = probeDelay
		send := func() error {
			_, err := x.port.Request(ctx, probe)()
			return err
		}
		if layer.Retry(ctx, x.port, send, func(*layer.Error, int) time.Duration { return retryDelay }) == nil {
			cancel(errReplyLost)
		}
	})()
	reply, err := x.port.Request(ctx, m)()
	if err != nil && layer.ErrorOf(err).Answer == nil && context.Cause(ctx) == errReplyLost {
		return nil, &layer.Error{Code: layer.SessionReset, Maybe: true, Err: errReplyLost}
	}
	return reply, err
}

// explain rewrites the error of a request so that it names the destination and the node's reason.
func explain(q *message.DestinationRequest, failed layer.Error) *layer.Error {
	failed.To = q.At
	var answer message.DestinationAnswer
	switch {
	case failed.Answer == nil || json.Unmarshal(failed.Answer.Body, &answer) != nil:
	case newerOperations[q.Do] != "" && answer.UnknownOperation():
		failed.Reason = "unsupported"
		failed.Err = errors.New("the node is too old for " + newerOperations[q.Do] + "; upgrade it")
	case answer.Text != "":
		failed.Reason = cmp.Or(answer.Reason, reasonsByStatus[failed.Answer.Status])
		failed.Maybe = failed.Maybe || answer.Maybe
		failed.Err = errors.New(answer.Text)
	}
	return &failed
}
