package convert

import (
	"math"
	"time"
	"unicode/utf8"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/wallclock"
	"github.com/hyroute/hyroute/runtime/address"
)

// Encode returns a delivery as an AMQP message in two parts. head is appended to b. tail shares memory with the message
// and must not be modified. form is the form in which the receiver wrote its source address.
func Encode(b []byte, d *broker.Delivery, form address.Form) (head, tail []byte) {
	m := d.Message
	sent := codec.OpenEnvelope(m.AMQP)
	b = appendAnnotations(appendHeader(b, d, sent.Header), m, sent.Annotations)
	if len(m.AMQP) == 0 {
		return appendBodyPrefix(appendApplication(appendProperties(b, m, form), m), m), m.Body
	}
	return appendRevised(b, m, sent.Bare)
}

func appendHeader(b []byte, d *broker.Delivery, sent codec.Header) []byte {
	m := d.Message
	h := codec.Header{Durable: m.Durable, Priority: sent.Priority, DeliveryCount: uint32(max(d.Attempt-1, 0))}
	if d.Again { // JMS derives JMSRedelivered from the count
		h.DeliveryCount = max(h.DeliveryCount, 1)
	}
	if !h.Priority.Set && m.Priority() != broker.DefaultPriority {
		h.Priority = codec.Some(uint32(m.Priority()))
	}
	if !m.Expires.IsZero() {
		if left := time.Until(m.Expires).Milliseconds(); left <= math.MaxUint32 {
			h.TTL = codec.Some(uint32(max(left, 1)))
		}
	}
	return codec.AppendHeader(b, &h)
}

func appendProperties(b []byte, m *broker.Message, form address.Form) []byte {
	to := form.Write(m.To.Name)
	if m.To.Temporary {
		to = m.To.String()
	}
	p := codec.Properties{
		MessageID: parseID(m.ID), To: codec.NewString(to), Subject: m.Type, ReplyTo: m.ReplyTo, GroupID: m.Group,
		CorrelationID: parseID(m.CorrelationID), ContentType: m.ContentType, CreationTime: m.Timestamp,
	}
	if m.User != "" {
		p.UserID = []byte(m.User)
	}
	if !m.Expires.IsZero() {
		p.ExpiryTime = wallclock.Current(m.Expires).UnixMilli()
	}
	return codec.Append(b, &p)
}

// appendApplication writes the headers as application properties. Keys must be unique, so the first of repeated headers
// wins, as in STOMP.
func appendApplication(b []byte, m *broker.Message) []byte {
	s := beginMap(b, codec.TypeApplicationProperties, codec.String)
	seen := map[string]bool{}
	for i, h := range m.Headers {
		if !seen[h.Key] && !destinations.IsUserHeader(h.Key) {
			seen[h.Key] = true
			s.add(h.Key, m.Property(i))
		}
	}
	if m.LastValue != "" && !seen[lastValue] {
		s.add(lastValue, m.LastValue)
	}
	return s.end()
}

func appendBodyPrefix(b []byte, m *broker.Message) []byte {
	if m.Text && utf8.Valid(m.Body) {
		return codec.AppendPrefix(codec.AppendDescriptor(b, codec.TypeValue), codec.String, len(m.Body))
	}
	return codec.AppendPrefix(codec.AppendDescriptor(b, codec.TypeData), codec.Binary, len(m.Body))
}
