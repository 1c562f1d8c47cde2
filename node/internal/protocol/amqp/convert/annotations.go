package convert

import (
	"bytes"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/runtime/address"
)

// Message annotations.
const (
	deliveryTime    = "x-opt-delivery-time"
	deliveryDelay   = "x-opt-delivery-delay"
	destinationType = "x-opt-jms-dest"
	replyType       = "x-opt-jms-reply-to"
	nodePrefix      = "x-opt-hyroute-" // only the node writes these
)

// lastValue is the application property for broker.Message.LastValue.
const lastValue = "last-value"

// jmsTypes lists the address schemes, indexed by their value in the destinationType and replyType annotations.
var jmsTypes = [...]string{"queue", "topic", "temp-queue", "temp-topic"}

// DestinationType returns the type that a JMS client gave the "to" address, if any.
func DestinationType(m *codec.Message) address.Routing {
	return routing(m.Annotations.Get(destinationType))
}

// ReplyType returns the type that a JMS client gave the reply-to address, if any.
func ReplyType(m *codec.Message) address.Routing { return routing(m.Annotations.Get(replyType)) }

func routing(v codec.Value) address.Routing {
	switch n := v.Int(); {
	case v.Kind() != codec.Signed && v.Kind() != codec.Unsigned:
	case n == 0 || n == 2:
		return address.Anycast
	case n == 1 || n == 3:
		return address.Multicast
	}
	return address.Unrouted
}

// A mapSection writes a section that is a map, or nothing if it gets no entries.
type mapSection struct {
	b                     []byte
	keys                  codec.Kind
	section, start, count int
}

func beginMap(b []byte, section codec.Descriptor, keys codec.Kind) mapSection {
	s := mapSection{section: len(b), keys: keys}
	s.b, s.start = codec.BeginCompound(codec.AppendDescriptor(b, section), codec.Map)
	return s
}

func (s *mapSection) add(key string, value any) {
	s.b = codec.AppendScalar(codec.AppendText(s.b, s.keys, key), value)
	s.count += 2
}

func (s *mapSection) copy(key, value codec.Value) {
	s.b = codec.AppendValue(codec.AppendValue(s.b, key), value)
	s.count += 2
}

func (s *mapSection) end() []byte {
	if s.count == 0 {
		return s.b[:s.section]
	}
	return codec.EndCompound(s.b, s.start, s.count)
}

// appendAnnotations writes the sender's annotations and the node's.
func appendAnnotations(b []byte, m *broker.Message, sent codec.Value) []byte {
	s := beginMap(b, codec.TypeMessageAnnotations, codec.Symbol)
	for key, value := range sent.Entries() {
		if key.Kind() != codec.Described && !bytes.HasPrefix(key.Bytes(), []byte(nodePrefix)) {
			s.copy(key, value)
		}
	}
	if m.User != "" {
		s.add(nodePrefix+"user", m.User)
	}
	if from := m.Header(broker.OriginalAddress); from != "" {
		s.add(nodePrefix+broker.OriginalAddress, from)
		s.add(nodePrefix+broker.OriginalQueue, m.Header(broker.OriginalQueue))
		if reason := m.Header(broker.DeadLetterReason); reason != "" {
			s.add(nodePrefix+broker.DeadLetterReason, reason)
		}
	}
	if len(m.AMQP) > 0 {
		return s.end()
	}
	scheme := m.To.Scheme()
	replyScheme, _, _ := strings.Cut(m.ReplyTo, "://")
	for i, known := range jmsTypes {
		if known == scheme {
			s.add(destinationType, int8(i))
		}
		if known == replyScheme {
			s.add(replyType, int8(i))
		}
	}
	if m.DeliverAt != 0 {
		s.add(deliveryTime, m.DeliverAt)
	}
	return s.end()
}
