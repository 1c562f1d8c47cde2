package httpapi

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"time"

	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

const (
	maxBatch    = 1000
	messageCost = 1 << 10 // bytes charged per message in progress, excluding its value

	maxOptionBytes = 64 << 10 // per message; the HTTP server has the same limit for a single call
	maxHeaders     = 64 * maxBatch
	headerCost     = 64 // bytes charged per header, excluding its text
)

// A target is a kind of destination in a batch. It is served by the same function as its own route.
type target struct {
	member  string
	maxBody int
	options bool // it accepts the options of queues and topics
	begin   func(*Service, *call) pending
}

var targets = []target{
	{"topic", maxMessage, true, (*Service).publish},
	{"queue", maxMessage, true, (*Service).enqueue},
	{"address", maxMessage, false, (*Service).send},
	{"user", maxMessage, false, (*Service).sendToUser},
	{"room", roomwire.MaxMessage, false, (*Service).broadcast},
	{"log", roomwire.MaxLogEntry, false, (*Service).appendToLog},
}

var contentTypes = [...]string{
	message.Bytes: bytesType, message.Text: textType, message.JSON: jsonType, message.CBOR: cborType,
}

// batch starts all messages in order before it waits for any, so that they share disk syncs and timeouts.
func (s *Service) batch(c *call) *response {
	messages, err := parseBatch(c.value.body)
	if err != nil {
		return failure(400, "unsupported-payload", "", "no message was sent: %v", err)
	}
	cost := len(c.value.body)
	for i := range messages {
		cost += messageCost + messages[i].headers()*headerCost
	}
	if err := c.reserve(s.options.Budget, cost); err != nil {
		return admissionFailure(err)
	}
	c.broadcasts = map[string]chan struct{}{}
	begun := s.beginAll(c, messages, s.messageLimit(maxMessage))
	body := append(make([]byte, 0, 16+48*len(begun)), `{"results":[`...)
	effect := false
	for i, wait := range begun {
		if i > 0 {
			body = append(body, ',')
		}
		r := wait() // r.body is a non-empty JSON object followed by a line break
		effect = effect || r.tookEffect()
		body = strconv.AppendInt(append(body, `{"status":`...), int64(r.status), 10)
		body = append(append(body, ','), r.body[1:len(r.body)-1]...)
	}
	return &response{status: 200, contentType: jsonType, body: append(body, "]}\n"...), emptySuccess: !effect}
}

// beginAll starts the messages of a batch until a deadline, because each append may wait for an offloaded log or a
// moving room. The deadline is at least defaultTimeout: a shorter timeout is meant for absent receivers, and must not
// cut the batch short.
func (s *Service) beginAll(c *call, messages []batchMessage, limit int) []pending {
	begun := make([]pending, len(messages))
	deadline := time.Now().Add(max(c.timeout, defaultTimeout))
	for i := range messages {
		if time.Now().Before(deadline) {
			begun[i] = s.begin(c, &messages[i], limit)
		} else {
			begun[i] = unavailable("the earlier messages of the batch took too long, so this one was not sent").done
		}
	}
	return begun
}

// begin loads one message of a batch into the call, and starts it.
func (s *Service) begin(c *call, m *batchMessage, limit int) pending {
	c.name = m.name
	c.message = message.DestinationRequest{}
	c.optionBytes = m.optionBytes
	if m.options != nil {
		c.message = m.options.message
	}
	if m.name == "" { // the path of a single call cannot have an empty name either
		return failure(400, "bad-address", "bad-name", "the %s is empty", m.target.member).done
	}
	if m.optionBytes > maxOptionBytes {
		return failure(413, "too-big", "", "the options of a message may have at most %d bytes", maxOptionBytes).done
	}
	if err := checkTTL(&c.message); err != nil {
		return failure(400, "bad-option", "bad-request", "%v", err).done
	}
	body, err := m.decode()
	if err != nil {
		return failure(400, "unsupported-payload", "", "%v", err).done
	}
	limit = min(limit, m.target.maxBody)
	if len(body) > limit {
		return tooBig(limit).done
	}
	c.value = value{m.form, cmp.Or(c.message.ContentType, contentTypes[m.form]), body}
	return m.target.begin(s, c)
}

// decode returns the value in its own allocation. A queue is charged only for the value, so the value must not keep the
// whole request body alive.
func (m *batchMessage) decode() ([]byte, error) {
	if m.form == message.JSON || m.form == message.Text {
		return bytes.Clone(m.value), nil
	}
	body, err := base64.StdEncoding.AppendDecode(nil, m.value)
	if err == nil && m.form == message.CBOR {
		err = cborChecker.Wellformed(body)
	}
	if err != nil {
		return nil, fmt.Errorf("%s is invalid: %w", valueMembers[m.form], err)
	}
	return body, nil
}
