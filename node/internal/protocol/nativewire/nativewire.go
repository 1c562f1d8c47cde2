package nativewire

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/convert"
	"github.com/hyroute/hyroute/node/internal/protocol/correlation"
	"github.com/hyroute/hyroute/runtime/message"
)

// maxTTL keeps an expiry from overflowing into the past.
const maxTTL = 100 * 365 * 24 * time.Hour

// Expiry returns the Message.Expires for a time to live in milliseconds.
func Expiry(ttl int64) time.Time {
	if ttl <= 0 {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(min(ttl, maxTTL.Milliseconds())) * time.Millisecond)
}

// TTL returns the milliseconds that a message has left, or 0 if it does not expire.
func TTL(m *broker.Message) int64 {
	if m.Expires.IsZero() {
		return 0
	}
	return max(1, time.Until(m.Expires).Milliseconds())
}

// Properties returns a message's properties as a client receives them.
func Properties(m *broker.Message) message.Properties {
	p := message.Properties{
		ContentType: m.ContentType, Text: m.Text, ReplyTo: m.ReplyTo, Group: m.Group,
		CorrelationID: correlation.JSON.Text(m.CorrelationID),
		LastValue:     m.LastValue, Retain: m.Stored,
		Extended: message.Extended{MessageID: m.ID, MessageType: m.Type, Timestamp: m.Timestamp},
	}
	for _, h := range m.Headers {
		p.Headers = append(p.Headers, [2]string{h.Key, h.Value})
	}
	for _, t := range m.Types {
		p.Types = append(p.Types, t.String())
	}
	if m.Priority() != broker.DefaultPriority {
		p.MessagePriority = new(m.Priority())
	}
	return p
}

// Transit returns what another node needs besides Properties and the body.
func Transit(m *broker.Message, attempt int) *message.Transit {
	t := &message.Transit{AMQP: m.AMQP, Persistent: m.Durable, TTL: TTL(m), Attempt: attempt}
	if m.BodyInAMQP {
		if at := bytes.Index(m.AMQP, m.Body); at > 0 {
			t.AMQP = slices.Concat(m.AMQP[:at], m.AMQP[at+len(m.Body):])
			t.BodyAt = at
		}
	}
	return t
}

// Message builds a message, as sent by user, from untrusted input. The caller sets its destination.
func Message(p *message.Properties, body []byte, user string) (*broker.Message, error) {
	m := &broker.Message{
		Body: body, Text: p.Text, ContentType: p.ContentType, ReplyTo: p.ReplyTo,
		CorrelationID: correlation.JSON.Data(p.CorrelationID),
		QoS:           1,
		Retain:        p.Retain, Group: p.Group, LastValue: p.LastValue, User: user,
		ID: p.MessageID, Type: p.MessageType, Timestamp: p.Timestamp,
	}
	if priority := p.MessagePriority; priority != nil {
		m.SetPriority(*priority)
		if m.Priority() != *priority {
			return nil, fmt.Errorf("the message priority must be 0 to %d, got %d", broker.MaxPriority, *priority)
		}
	}
	for i, h := range p.Headers {
		if h[0] == destinations.UserHeader { // only the node may set it
			continue
		}
		m.Headers = append(m.Headers, broker.Header{Key: h[0], Value: h[1]})
		if i < len(p.Types) && p.Types[i] != "" {
			if err := m.DeclareType(len(m.Headers)-1, p.Types[i]); err != nil {
				return nil, err
			}
		}
	}
	if p.Transit != nil {
		return m, restore(m, p.Transit)
	}
	return m, nil
}

func restore(m *broker.Message, t *message.Transit) error {
	m.Durable = t.Persistent
	m.Expires = Expiry(t.TTL)
	if len(t.AMQP) == 0 {
		return nil
	}
	if t.BodyAt > len(t.AMQP) {
		return fmt.Errorf("bodyAt is %d, but amqp has only %d bytes", t.BodyAt, len(t.AMQP))
	}
	m.AMQP = t.AMQP
	if t.BodyAt > 0 {
		m.AMQP = slices.Concat(t.AMQP[:t.BodyAt], m.Body, t.AMQP[t.BodyAt:])
		m.Body = m.AMQP[t.BodyAt:][:len(m.Body)]
		m.BodyInAMQP = true
	}
	return convert.Adopt(m)
}

// Size estimates the encoded size of a message for another node.
func Size(m *broker.Message) int {
	if m.BodyInAMQP {
		return HeadSize(m) + len(m.AMQP)
	}
	return HeadSize(m) + len(m.AMQP) + len(m.Body)
}

// MaxSize returns an upper bound for the size of a message in any answer or delivery, without encoding it. JSON can
// escape one byte of text as six, and base64 adds a third.
func MaxSize(m *broker.Message) int {
	const fixed = 4 << 10
	return fixed + 6*(HeadSize(m)+len(m.User)+len(m.Info)) + (len(m.AMQP)+len(m.Body))/3*4
}

// HeadSize estimates the encoded size of the variable parts of Properties.
func HeadSize(m *broker.Message) int {
	n := len(m.To.Name) + len(m.ContentType) + len(m.ReplyTo) + len(m.CorrelationID) + len(m.Group) + len(m.LastValue)
	for _, h := range m.Headers {
		n += len(`["",""],`) + len(h.Key) + len(h.Value)
	}
	return n + len(m.ID) + len(m.Type) + len(m.Types)*len(`"string",`)
}
