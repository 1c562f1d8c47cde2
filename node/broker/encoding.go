package broker

import (
	"bytes"
	"math"
	"time"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

// Encoded converts a message to and from its form in the journal (docs/internals/data-format.md).
type Encoded struct{ Message *Message }

// AppendTo appends the message.
func (enc Encoded) AppendTo(b []byte) []byte {
	m := enc.Message
	offset := bodyOffset(m)
	e := journal.Encoder(b).Flags(m.Text, m.Stored, m.Durable, offset >= 0).Uint(uint64(m.QoS))
	e = e.Uint(uint64(m.Priority())).Time(m.Expires).Int(m.Timestamp).Int(m.DeliverAt)
	e = e.Strings(m.ContentType, m.ReplyTo, m.CorrelationID, m.Group, m.Origin, m.User, m.ID, m.Type)
	headers, types := headerHistory(m)
	e = e.Uint(uint64(len(headers)))
	for _, h := range headers {
		e = e.Strings(h.Key, h.Value)
	}
	e = e.Uint(uint64(len(types)))
	for _, t := range types {
		e = e.Uint(uint64(t))
	}
	e = e.Bytes(m.AMQP)
	if offset >= 0 {
		e = e.Uint(uint64(offset)).Uint(uint64(len(m.Body)))
	} else {
		e = e.Bytes(m.Body)
	}
	e = appendEnvelope(e, m)
	if m.arrival != 0 || m.TraceState != "" || m.Info != "" {
		e = e.Int(m.arrival)
	}
	if m.TraceState != "" || m.Info != "" {
		e = e.Strings(m.TraceState)
	}
	if m.Info != "" {
		e = e.Strings(m.Info)
	}
	return e
}

// bodyOffset returns the offset of the body in the AMQP encoding, or -1 if the body is not part of it.
func bodyOffset(m *Message) int {
	if !m.BodyInAMQP {
		return -1
	}
	if bytes.HasSuffix(m.AMQP, m.Body) {
		return len(m.AMQP) - len(m.Body)
	}
	return bytes.Index(m.AMQP, m.Body)
}

// appendEnvelope appends the fields that dead-lettering changes, and for a dead letter also their earlier values.
func appendEnvelope(e journal.Encoder, m *Message) journal.Encoder {
	f := m.failure
	e = e.Destination(m.To).Strings(m.LastValue).Flags(m.Retain, m.Mandatory, f != nil)
	if f == nil {
		return e
	}
	earlier, _ := headerHistory(f.original)
	e = appendID(e.Destination(f.queue), f.subscription).Strings(f.filter).Uint(uint64(len(earlier)))
	return appendEnvelope(e, f.original)
}

// Decode reads the message. Its body may point into the decoder's input.
func (enc Encoded) Decode(d *journal.Decoder) {
	m := enc.Message
	d.Flags(&m.Text, &m.Stored, &m.Durable, &m.BodyInAMQP)
	m.QoS = uint8(d.Uint())
	m.SetPriority(int(d.Uint()))
	m.Expires = d.Time()
	m.Timestamp = d.Int()
	m.DeliverAt = d.Int()
	d.Strings(&m.ContentType, &m.ReplyTo, &m.CorrelationID, &m.Group, &m.Origin, &m.User, &m.ID, &m.Type)
	for i := range d.Count() {
		m.Headers = append(m.Headers, Header{})
		d.Strings(&m.Headers[i].Key, &m.Headers[i].Value)
	}
	for i := range d.Count() {
		m.Types = append(m.Types, PropertyType(d.Uint()))
		d.Require(m.Types[i] <= DoubleProperty)
	}
	content := d.Bytes
	if m.size() > 512 { // copy, so that the body does not keep a second copy of large headers in memory
		content = func() []byte { return bytes.Clone(d.Bytes()) }
	}
	m.AMQP = content()
	if !m.BodyInAMQP {
		m.Body = content()
	} else {
		at := d.Uint()
		n := d.Uint()
		size := uint64(len(m.AMQP))
		valid := d.Require(at <= size && n <= size-at)
		if valid {
			m.Body = m.AMQP[at : at+n]
		}
	}
	readEnvelope(d, m)
	if d.More() {
		m.restoreArrival(d.Int())
	}
	if d.More() {
		d.Strings(&m.TraceState)
	}
	if d.More() {
		d.Strings(&m.Info)
	}
	for letter := m; letter.failure != nil; letter = letter.failure.original {
		letter.failure.original.TraceState = m.TraceState
		letter.failure.original.Info = m.Info
	}
}

func readEnvelope(d *journal.Decoder, m *Message) {
	var dead bool
	m.To = d.Destination()
	d.Strings(&m.LastValue)
	d.Flags(&m.Retain, &m.Mandatory, &dead)
	if !dead {
		return
	}
	original := *m
	m.failure = &failure{original: &original, queue: d.Destination(), subscription: readID(d)}
	d.Strings(&m.failure.filter)
	n := d.Uint()
	valid := d.Require(n < uint64(len(m.Headers)) && m.Headers[n].describesFailure())
	if valid {
		original.Headers = m.Headers[:n:n]
		readEnvelope(d, &original)
		m.Headers, m.Types = failureHeaders(&original, m.Headers[n:])
	}
}

func appendID(e journal.Encoder, id ID) journal.Encoder {
	return e.Strings(id.Protocol, id.User, id.Owner, id.Name)
}

func readID(d *journal.Decoder) (id ID) {
	d.Strings(&id.Protocol, &id.User, &id.Owner, &id.Name)
	return id
}

func appendSettings(e journal.Encoder, s Settings) journal.Encoder {
	s = s.withoutDefaults()
	e = e.Int(int64(s.Messages)).Int(int64(s.Bytes)).Int(int64(s.Attempts)).Int(int64(s.Rest))
	return e.Destination(s.DeadLetter).Flags(s.PerBinding)
}

func readSettings(d *journal.Decoder) (s Settings) {
	s.Messages = int(min(d.Int(), math.MaxInt)) // a 64-bit system may have stored them
	s.Bytes = int(min(d.Int(), math.MaxInt))
	s.Attempts = int(min(d.Int(), math.MaxInt))
	s.Rest = time.Duration(d.Int())
	s.DeadLetter = d.Destination()
	d.Flags(&s.PerBinding)
	// A limit equal to its default counts as unset, because some releases store the defaults as numbers.
	s.defaultMessages = s.Messages == defaultMessages
	s.defaultBytes = s.Bytes == defaultBytes
	return s
}

func appendFilter(e journal.Encoder, b *Binding) journal.Encoder {
	return e.Strings(b.Filter).Flags(b.Pattern).Uint(uint64(b.QoS))
}

func readFilter(d *journal.Decoder) (b Binding) {
	d.Strings(&b.Filter)
	d.Flags(&b.Pattern)
	b.QoS = uint8(d.Uint())
	return b
}
