package host

import (
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/hyroute/hyroute/host/internal/cborvalue"
	"github.com/hyroute/hyroute/runtime/address"
	"github.com/hyroute/hyroute/runtime/engine"
	"github.com/hyroute/hyroute/runtime/message"
)

// A Path is the kind of connection that a message travels on.
type Path string

// The paths.
const (
	Local  Path = "local"  // within this runtime
	Relay  Path = "relay"  // through a node
	Direct Path = "direct" // on a WebRTC connection
)

// A Message is a received message, request or response.
type Message struct {
	From string // the sender's verified address
	To   string // one of this runtime's addresses
	Path Path
	Type string // as in Draft; usually empty
	Code uint64 // a response's status, as in HTTP
	User string // the sender's user, as verified by this runtime's node; empty if anonymous

	// Info is the claim info of that user's token, or nil. It must not be modified.
	Info json.RawMessage

	// Encrypted is true if no node could read the message: it was encrypted end to end, or is local.
	Encrypted bool

	peer         string // the sender's runtime URL; empty for a local or plain message
	content      message.Content
	runtime      *Runtime
	endpoint     *Endpoint
	delivery     engine.DeliveryTaken       // the acknowledgement, with the core's delivery number
	local        uint64                     // the message's number in the outbox, if this runtime sent it
	key          string                     // the ordering key in a mailbox with concurrency
	acknowledged atomic.Bool                // the message was acknowledged
	replied      atomic.Bool                // a final response was posted
	openIn       atomic.Pointer[openPeriod] // see openRequests
	ackHeld      bool                       // see heldAcks; only the loop uses it
	generation   uint8                      // the generation of the core that delivered the message
	plain        bool                       // the message came as plain JSON, so its response is plain JSON too
}

// requestID returns the ID of a request, or 0 for any other message.
func (m *Message) requestID() uint64 {
	if m.content.Request {
		return m.content.ID
	}
	return 0
}

// senderWaits reports whether the sender still lacks its reply or acknowledgement.
func (m *Message) senderWaits() bool {
	if m.content.Request {
		return !m.replied.Load()
	}
	return !m.acknowledged.Load()
}

// Taken acknowledges the message now, instead of when the listener returns. With Options.Store, it returns when the
// acknowledgement is stored.
func (m *Message) Taken() {
	if m.endpoint != nil {
		m.endpoint.acknowledge(m)
	}
}

// provisional reports whether m is a provisional response, which a final response will follow.
func (m *Message) provisional() bool { return m.content.Response && m.Code < 200 }

// WantsReply reports whether the message is a request.
func (m *Message) WantsReply() bool { return m.content.Request }

// Text returns the value as text: a string or JSON as it was sent, bytes as UTF-8, and CBOR converted to JSON.
func (m *Message) Text() string {
	if m.IsCBOR() {
		return cborAsText(m.content.Body)
	}
	return string(m.content.Body)
}

// IsCBOR reports whether the value was sent as CBOR, which JavaScript clients use for values that JSON cannot hold.
func (m *Message) IsCBOR() bool { return m.content.Form == message.CBOR }

// Raw returns the undecoded value: a string, []byte, json.RawMessage or RawCBOR. Sending the result forwards the value
// unchanged.
func (m *Message) Raw() any { return rawValue(m.content.Form, m.content.Body) }

// Decode reads a JSON or CBOR value into v. Unlike JSON, it keeps the bytes, big integers and NaN of a CBOR value.
// An any, a map[string]any or a []any gets an integer beyond 2^53 as an int64, or else as a *big.Int.
func (m *Message) Decode(v any) error {
	switch m.content.Form {
	case message.CBOR:
		return cborvalue.Unmarshal(m.content.Body, v)
	case message.JSON:
		return unmarshalExactly(m.content.Body, v)
	}
	return m.JSON(v)
}

// Bytes returns the value as bytes, which the caller may keep and modify.
func (m *Message) Bytes() []byte { return m.content.Body }

// TakeBytes is Bytes for this module's own packages. It empties the message, which can then be kept for a late reply
// without the memory of its value.
func (m *Message) TakeBytes() []byte {
	body := m.content.Body
	m.content.Body = nil
	return body
}

// IsBytes reports whether the value was sent as bytes, and not as text or JSON.
func (m *Message) IsBytes() bool { return m.content.Form == message.Bytes }

// JSON reads the value into v, as json.Unmarshal does. A value that was sent as text is read as a JSON string, and one
// sent as bytes is an error. CBOR is converted first: nested bytes to base64, map keys to strings, NaN to null.
func (m *Message) JSON(v any) error {
	switch m.content.Form {
	case message.Text:
		text, err := json.Marshal(string(m.content.Body))
		if err != nil {
			return err
		}
		return json.Unmarshal(text, v)
	case message.JSON:
		return json.Unmarshal(m.content.Body, v)
	case message.CBOR:
		return cborAsJSON(m.content.Body, v)
	}
	return &Error{Code: UnsupportedPayload, Err: fmt.Errorf("a message from %s holds bytes, not JSON", m.From)}
}

// Value returns a string, a []byte, or JSON or CBOR decoded into an any. If decoding fails, it returns Raw.
func (m *Message) Value() any {
	switch m.content.Form {
	case message.Text:
		return m.Text()
	case message.Bytes:
		return m.content.Body
	}
	var v any
	if m.Decode(&v) != nil {
		return m.Raw()
	}
	return v
}

// Reply responds to a request; only the first final response counts. If m is not a request, Reply sends an ordinary
// message back. value is as for Draft.Value. Reply does not wait; the returned Sent has the outcome.
func (m *Message) Reply(value any) *Sent { return m.ReplyCode(200, value) }

// ReplyCode is Reply with a status. With 400 or above, the request fails. Below 200 the response is provisional: the
// sender gets it and keeps waiting.
func (m *Message) ReplyCode(code uint64, value any) *Sent {
	return m.ReplyDraft(code, Draft{Value: value})
}

// ReplyDraft is ReplyCode for this module's own packages, which need the options of a Draft. It sets the addresses.
func (m *Message) ReplyDraft(code uint64, d Draft) *Sent {
	d.From = m.To
	d.To = m.From
	if !m.content.Request {
		return m.runtime.post(d, func(_ *message.Content, p *posted) {
			p.event.Plain = m.plain && p.event.From.Class() != address.Publish // a publisher may well have sessions
			p.repliesTo(m)
		})
	}
	return m.runtime.post(d, func(c *message.Content, p *posted) {
		c.Type = message.Response
		c.Response = true
		c.ID = m.content.ID
		c.Code = code
		p.event.Plain = m.plain
		p.event.Response = true
		p.repliesTo(m)
		if code >= 200 {
			m.replied.Store(true)
			m.endOpen()
			p.final = true
			p.ends = m
		}
	})
}

func (p *posted) repliesTo(m *Message) {
	p.reply = true
	p.replyPeer = m.peer
}

// errorReason returns the reason given in an error response, prefixed with ": ". The reason is a text body, or the
// "desc" field of a JSON body as nodes send it. The result is empty if there is no reason, or it is longer than 200
// bytes.
func (m *Message) errorReason() string {
	var said struct {
		Text string `json:"desc"`
	}
	switch m.content.Form {
	case message.Text:
		said.Text = m.Text()
	case message.JSON:
		if m.JSON(&said) != nil {
			return ""
		}
	}
	if said.Text == "" || len(said.Text) > 200 {
		return ""
	}
	return ": " + said.Text
}
