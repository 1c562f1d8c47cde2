package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"mime"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/internal/protocol/tracecontext"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/message"
)

// defaultQueueTimeout is the clients' default, which leaves time for another replica if the first one dies.
const defaultQueueTimeout = 30 * time.Second

// askQueue makes a request through the caller's runtime, to which the queue service applies permissions and limits.
func (s *Service) askQueue(c *call) *response {
	to, err := address.Queue(c.name)
	if err != nil {
		return failure(400, "bad-address", "bad-name", "%v", err)
	}
	if err := c.reserve(s.options.Budget, len(c.value.body)); err != nil { // the runtime keeps a copy
		return admissionFailure(err)
	}
	r, err := s.callers.sender(s.ctx, c.caller)
	if err != nil {
		return admissionFailure(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout)
	defer cancel()
	answer, err := r.runtime.Queue(to.String()).Request(ctx, c.value.forHost(), c.properties())
	if err != nil {
		return requestFailure(err, c.caller.login.Err())
	}
	return &response{status: 200, contentType: contentTypeOfAnswer(answer), body: answer.Body}
}

// properties returns the options of a request to a queue, with the call's trace context.
func (c *call) properties() host.Properties {
	m := &c.message
	p := host.Properties{
		ContentType: c.value.contentType, Headers: map[string]string{}, Group: m.Group, LastValue: m.LastValue,
		TTL: duration(m.TTL), Delay: duration(m.Delay), Priority: m.MessagePriority, MessageID: m.MessageID,
		Type: m.MessageType,
	}
	for _, h := range tracecontext.ToMessage(c.request.Header, m.Headers) {
		if _, repeated := p.Headers[h[0]]; !repeated { // receivers read the first
			p.Headers[h[0]] = h[1]
		}
	}
	return p
}

// duration converts an option's milliseconds, which may exceed the range of a time.Duration.
func duration(ms int64) time.Duration { return time.Duration(min(ms, 1<<42)) * time.Millisecond }

// contentTypeOfAnswer returns one of the API's four types, so that no worker can make the node serve a page.
func contentTypeOfAnswer(answer *host.Delivered) string {
	mediaType, _, _ := mime.ParseMediaType(answer.ContentType)
	switch {
	case answer.IsCBOR():
		return cborType
	case mediaType == "application/json" || strings.HasSuffix(mediaType, "+json"):
		return jsonType
	case answer.IsText() || strings.HasPrefix(mediaType, "text/"):
		return textType
	}
	return bytesType
}

// requestFailure is deliveryFailure for an error that may hold a refusal of the queue service.
func requestFailure(err, ended error) *response {
	e, ok := errors.AsType[*host.Error](err)
	if !ok || e.Answer == nil {
		return deliveryFailure(err, ended)
	}
	if e.Code == host.ListenerFailed || e.Code == host.SessionReset {
		failed := *e
		failed.Answer = nil
		return deliveryFailure(&failed, ended)
	}
	var refusal message.DestinationAnswer
	_ = json.Unmarshal(e.Answer.Bytes(), &refusal) // the node's own service wrote it
	return refused(e.Answer.Code, problem{Reason: refusal.Reason, Text: refusal.Text, Maybe: refusal.Maybe})
}
