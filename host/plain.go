package host

import (
	"encoding/json"
	"strconv"

	"github.com/hyroute/hyroute/runtime/message"
	"github.com/hyroute/hyroute/stubs"
)

// plainBody returns the body of the plain JSON envelope for c.
func plainBody(c *message.Content) []byte {
	b := []byte{'{'}
	if c.Response {
		b = append(b, `"code":`...)
		b = strconv.AppendUint(b, c.Code, 10)
		b = append(b, ',')
	}
	b = append(b, `"value":`...)
	if c.Form == message.Text {
		b = message.AppendString(b, string(c.Body))
	} else {
		b = append(b, c.Body...)
	}
	return append(b, '}')
}

// expectsResponse reports whether the sender of a plain JSON message of type t may be waiting for a response.
func expectsResponse(t message.Type) bool {
	switch t {
	case message.Create, message.Read, message.Update, message.Delete, message.Subscribe, message.Unsubscribe,
		message.Execute:
		return true
	}
	return false
}

// contentOf converts a plain JSON message to a Content. The value is the body's "value" field, or else the whole body.
func contentOf(e message.Envelope) message.Content {
	c := message.Content{
		Form: message.JSON, Type: e.Type, ID: e.ID, Body: []byte("null"), Request: expectsResponse(e.Type),
	}
	var body struct {
		Value json.RawMessage `json:"value"`
		Code  uint64          `json:"code"`
	}
	if len(e.Body) > 0 {
		c.Body = e.Body
		// A body that is not an object, or whose code is not a number, is passed on whole.
		if err := json.Unmarshal(e.Body, &body); err == nil && body.Value != nil {
			c.Body = body.Value
		}
	}
	if e.Type == message.Response {
		c.Response = true
		c.Code = body.Code
		if c.Code == 0 {
			c.Code = 500
		}
	}
	var text string
	if len(c.Body) > 0 && c.Body[0] == '"' && json.Unmarshal(c.Body, &text) == nil {
		c.Form = message.Text
		c.Body = []byte(text)
	}
	return c
}

// registrationNotice returns a registry's notification as the message that a listener at <entity>/registration gets.
func registrationNotice(n stubs.Notified) message.Envelope {
	return message.Envelope{
		Type: message.Update, From: "domain://registry." + n.Entity.Domain(), To: n.Entity.Join("registration").String(),
		Body: plainBody(&message.Content{Form: message.Text, Body: []byte(n.Status)}),
	}
}

// plainIn is a received plain JSON message, with the number of the transport that it arrived on.
type plainIn struct {
	stub     uint64
	envelope message.Envelope
}
