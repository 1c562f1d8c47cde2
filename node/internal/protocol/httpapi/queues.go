package httpapi

import (
	"github.com/hyroute/hyroute/node/internal/protocol/tracecontext"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

func (s *Service) enqueue(c *call) pending { return s.put(c, address.Queue) }
func (s *Service) publish(c *call) pending { return s.put(c, address.Topic) }

// put sends to a queue or topic. It reads the name as the client libraries do.
func (s *Service) put(c *call, read func(string) (address.Destination, error)) pending {
	to, err := read(c.name)
	if err != nil {
		return failure(400, "bad-address", "bad-name", "%v", err).done
	}
	request := &c.message
	v := c.value
	request.At = to.String()
	request.ContentType = v.contentType
	request.Text = v.form == message.Text || v.form == message.JSON
	own := len(request.Headers)
	var traceState string
	if isJobQueue(to) {
		request.Headers = tracecontext.ToMessage(c.request.Header, request.Headers)
	} else {
		request.Headers, traceState = tracecontext.ToMessageWithoutState(c.request.Header, request.Headers)
	}
	warning := s.options.Queues.Resolver.SpellingWarning(to)
	var record func(at string) (undo func())
	if c.record != nil {
		record = func(at string) func() { return c.record(confirmation(at, warning)) }
	}
	size := len(v.body) + len(request.At) + len(request.ContentType) + c.optionBytes + len(traceState)
	for _, header := range request.Headers[own:] {
		size += len(header[0]) + len(header[1])
	}
	wait := s.options.Queues.BeginSendAs(c.caller.login, request, v.body, traceState, size, record)
	return func() *response {
		status, answer := wait()
		if status != 200 {
			return refused(status, problem{Reason: answer.Reason, Text: answer.Text, Maybe: answer.Maybe})
		}
		return confirmation(answer.At, warning)
	}
}

// isJobQueue is false for topics, and for temporary queues, in which pages get their answers.
func isJobQueue(d address.Destination) bool {
	return !d.Temporary && (d.Routing == address.Anycast || d.Queue != "")
}

func confirmation(at, warning string) *response {
	body := message.AppendString(append(make([]byte, 0, len(at)+16), `{"at":`...), at)
	if warning != "" {
		body = message.AppendString(append(body, `,"warning":`...), warning)
	}
	return &response{status: 200, contentType: jsonType, body: append(body, "}\n"...)}
}
