package webhook

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/correlation"
)

// An envelope is the request body for a client's message. The signature covers no custom HTTP headers, so everything
// that a backend must trust is in the body. A sender controls only the fields after Info.
type envelope struct {
	Type      string `json:"type"`
	Timestamp string `json:"timestamp,omitempty"`
	Data      struct {
		Destination   string            `json:"destination"`
		User          string            `json:"user,omitempty"`
		Info          json.RawMessage   `json:"info,omitempty"`
		ContentType   string            `json:"contentType,omitempty"`
		Headers       map[string]string `json:"headers,omitempty"`
		ReplyTo       string            `json:"replyTo,omitempty"`
		CorrelationID string            `json:"correlationId,omitempty"`
		Group         string            `json:"group,omitempty"`
		LastValue     string            `json:"lastValue,omitempty"`
		MessageID     string            `json:"messageId,omitempty"`
		MessageType   string            `json:"messageType,omitempty"`
		Value         json.RawMessage   `json:"value,omitzero"`
		Text          *string           `json:"text,omitzero"`
		Bytes         []byte            `json:"bytes,omitzero"`
	} `json:"data"`
}

// payload returns the webhook-id and the body for a delivery. Both stay the same when the delivery is retried.
func payload(d *broker.Delivery, resolver *destinations.Resolver) (id string, body []byte) {
	m := d.Message
	if resolver.OnlyNodeSends(m.To) { // an event already has this form, and keeps its ID if it is republished
		return m.ID, m.Body
	}
	to := m.To
	to.Parameters = ""
	e := envelope{Type: "message"}
	if at := m.Arrival(); at != 0 {
		e.Timestamp = time.Unix(0, at).UTC().Format("2006-01-02T15:04:05.000Z")
	}
	data := &e.Data
	data.Destination = to.String()
	data.User = m.User
	data.Info = []byte(m.Info)
	data.ContentType = m.ContentType
	data.Headers = headersOf(m)
	data.ReplyTo = m.ReplyTo
	data.CorrelationID = correlation.JSON.Text(m.CorrelationID)
	data.Group = m.Group
	data.LastValue = m.LastValue
	data.MessageID = m.ID
	data.MessageType = m.Type
	mediaType, _, _ := strings.Cut(strings.ToLower(m.ContentType), ";")
	mediaType = strings.TrimSpace(mediaType)
	isJSON := mediaType == "application/json" || strings.HasSuffix(mediaType, "+json")
	switch isText := (isJSON || m.Text || strings.HasPrefix(mediaType, "text/")) && utf8.Valid(m.Body); {
	case isText && isJSON && len(m.Body) > 0:
		data.Value = m.Body
	case isText:
		data.Text = new(string(m.Body))
	case m.Body == nil:
		data.Bytes = []byte{}
	default:
		data.Bytes = m.Body
	}
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if encoder.Encode(&e) != nil { // Value is not valid JSON; the encoder's check keeps it from injecting fields
		data.Value = nil
		data.Text = new(string(m.Body))
		_ = encoder.Encode(&e) // strings always encode
	}
	body = bytes.TrimSuffix(buffer.Bytes(), []byte("\n"))
	return idOf(d, data.Destination), body
}

// idOf hashes the fields that distinguish a message from all others. The arrival time is unique within one process. The
// content covers a clock that was set back, and the original queue distinguishes the dead letters of one publication.
func idOf(d *broker.Delivery, destination string) string {
	m := d.Message
	arrival := m.Arrival()
	if arrival == 0 { // stored by an earlier release
		arrival = int64(d.StoredID())
	}
	digest := sha256.New()
	fmt.Fprintf(digest, "%d %q %q %q ", arrival, destination, m.User, m.Header(broker.OriginalQueue))
	digest.Write(m.Body)
	return "msg_" + hex.EncodeToString(digest.Sum(nil)[:16])
}

func headersOf(m *broker.Message) map[string]string {
	if len(m.Headers) == 0 {
		return nil
	}
	headers := make(map[string]string, len(m.Headers))
	for _, h := range m.Headers {
		if _, repeated := headers[h.Key]; !repeated && !destinations.IsUserHeader(h.Key) {
			headers[h.Key] = h.Value
		}
	}
	return headers
}
