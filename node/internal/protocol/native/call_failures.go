package native

import (
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/correlation"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// A call's final failure reaches its caller as an answer does, also from a peer node: as a message to its reply
// address. failureHeader has the reason, and the body has the details.
const failureHeader = "hyroute-request-failed"

// The reasons for which a call fails.
const (
	permanentError = "permanent-error"
	outOfAttempts  = "out-of-attempts"
	replyFailed    = "reply-failed"
)

var failureTexts = map[string]string{
	permanentError: "the worker has given up the request",
	outOfAttempts:  "the request has failed in all its attempts",
	replyFailed:    "the worker's answer could not be sent",
}

// maxFailureBytes bounds the failures that wait for one node. A caller whose failure is dropped meets its deadline.
const maxFailureBytes = 16 << 20

type callFailure struct{ reason, details string }

func (f *callFailure) Error() string {
	if f.details == "" {
		return failureTexts[f.reason]
	}
	return failureTexts[f.reason] + ": " + f.details
}

// failureIn returns the failure that a message to a queue for answers reports, or nil if it is an answer.
func failureIn(m *broker.Message) error {
	reason := m.Header(failureHeader)
	if failureTexts[reason] == "" {
		return nil
	}
	return &callFailure{reason, string(m.Body[:min(len(m.Body), broker.MaxReason)])}
}

// noteGivenUp tells the caller of a request that the broker has given up.
func (s *Service) noteGivenUp(g broker.GivenUp) {
	m := g.Message
	switch {
	case m.To.Routing == address.Multicast && m.To.Queue == "": // another subscriber may answer
	case g.Rejected:
		s.tellCaller(m.ReplyTo, m.CorrelationID, callFailure{permanentError, g.Reason})
	default: // the text of an unexpected error is for the operator, and the caller may be a stranger
		s.tellCaller(m.ReplyTo, m.CorrelationID, callFailure{reason: outOfAttempts})
	}
}

// tellCaller sends a failure to a reply address, if that is a call's. It does not block or call the broker.
func (s *Service) tellCaller(replyTo, correlationID string, f callFailure) {
	if !strings.HasPrefix(replyTo, "temp-queue:") || len(correlationID) > maxRequestID {
		return
	}
	to, err := address.Queue(replyTo)
	if err != nil || !destinations.IsAnswerQueue(to) {
		return
	}
	m := &broker.Message{
		To: to, CorrelationID: correlationID, QoS: 1, Headers: []broker.Header{{Key: failureHeader, Value: f.reason}},
		Body: []byte(f.details[:min(len(f.details), broker.MaxReason)]),
	}
	s.tasks.AddWithin(maxFailureBytes, "failures "+to.Host, requestOverhead+len(m.Body), func() {
		s.Broker.Commit(broker.Batch{Sends: []*broker.Message{m}}, func(error) {})
	})
}

// noteUnanswered handles a job that its worker accepts although it could not send the answer.
func (s *sessionSender) noteUnanswered(number uint64, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if d := s.sentDelivery(number); d != nil {
		s.cons.service.tellCaller(d.Message.ReplyTo, d.Message.CorrelationID, callFailure{replyFailed, why})
	}
}

// refusePosted tells the worker, which does not wait, that its reply is refused. The message that tells the caller
// takes the reply's place, so it needs the reply to have passed the permissions and the rate limits.
func (r *request) refusePosted(cause error) {
	_, refusal := errorAnswer(cause)
	refusal.At = r.At
	r.responder.Notify(refusal)
	if r.allowed {
		r.service.tellCaller(r.At, correlation.JSON.Data(r.CorrelationID), callFailure{replyFailed, cause.Error()})
	}
}

// settleJob accepts the job that a posted reply names, as a request right behind that reply would. If the reply found
// no place in the task queue, the job is returned.
func (r *request) settleJob(refusal error) {
	if len(r.To) > requestOverhead {
		return // no consumer has such an address
	}
	outcome := &request{service: r.service, runtime: r.runtime, responder: r.responder, size: len(r.To)}
	outcome.DestinationRequest = message.DestinationRequest{Do: "accept", To: r.To, Delivery: r.Delivery}
	if refusal != nil {
		outcome.Do = "return"
		outcome.Reason = refusal.Error()
	}
	r.service.schedule(r.runtime, outcome.serveInTurn)
}
