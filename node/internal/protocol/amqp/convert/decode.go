package convert

import (
	"fmt"
	"time"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
	"github.com/hyroute/hyroute/node/internal/protocol/dedupheader"
)

const (
	maxProperties = 1024
	maxJSON       = 32 << 20
	maxDelay      = 100 * 365 * 24 * 3600 * 1000 // in milliseconds; keeps times from overflowing

	// opaqueType is the content type used when a body cannot be converted, and the encoded bare message replaces it.
	opaqueType = "application/x-amqp-message"
)

func refuse(condition, format string, args ...any) error {
	return &codec.Error{Condition: condition, Description: fmt.Sprintf(format, args...)}
}

// Decode converts a message that the authenticated user sent. parsed must have been parsed from raw, which the result
// retains. The caller sets To, ReplyTo and Origin.
func Decode(raw []byte, parsed *codec.Message, user string) (*broker.Message, error) {
	p := &parsed.Properties
	if user != "" && len(p.UserID) > 0 && string(p.UserID) != user {
		return nil, refuse(codec.UnauthorizedAccess, "user-id must be empty or %q, got %.80q", user, p.UserID)
	}
	m := &broker.Message{
		AMQP: raw, QoS: 1, User: user, Durable: parsed.Header.Durable, ID: formatID(p.MessageID), Type: p.Subject,
		CorrelationID: formatID(p.CorrelationID), ContentType: p.ContentType, Group: p.GroupID,
		Timestamp: p.CreationTime,
	}
	m.SetPriority(int(parsed.Header.Priority.Or(broker.DefaultPriority)))
	if err := decodeTimes(m, parsed); err != nil {
		return nil, err
	}
	decodeBody(m, parsed)
	if err := decodeProperties(m, parsed.Application); err != nil {
		return m, err
	}
	return m, refuseDeduplication(parsed)
}

// refuseDeduplication also reads the annotations, which RabbitMQ takes for headers.
func refuseDeduplication(parsed *codec.Message) error {
	for _, section := range [...]codec.Value{parsed.Application, parsed.Annotations} {
		for key, value := range section.Entries() {
			if !key.IsText() || value.IsNull() || !dedupheader.Is(key.Text()) {
				continue
			}
			return refuse(codec.NotImplemented, "%v", dedupheader.Refusal(key.Text()))
		}
	}
	return nil
}

func decodeTimes(m *broker.Message, parsed *codec.Message) error {
	if at := parsed.Properties.ExpiryTime; at > 0 {
		m.Expires = time.UnixMilli(min(at, time.Now().UnixMilli()+maxDelay))
	} else if ttl := parsed.Header.TTL.N; ttl > 0 {
		m.Expires = time.Now().Add(time.Duration(ttl) * time.Millisecond)
	}
	for key, value := range parsed.Annotations.Entries() {
		if !key.Is(deliveryTime) && !key.Is(deliveryDelay) || value.IsNull() {
			continue
		}
		ms := value.Int()
		now := time.Now().UnixMilli()
		switch value.Kind() {
		case codec.Signed, codec.Unsigned, codec.Timestamp:
		case codec.Float, codec.Double:
			ms = int64(min(value.Float(), float64(now+maxDelay)))
		default:
			return refuse(codec.InvalidField, "%s must be a number of milliseconds", key.Text())
		}
		if key.Is(deliveryDelay) {
			ms = now + min(ms, maxDelay)
		}
		m.DeliverAt = max(m.DeliverAt, min(ms, now+maxDelay))
	}
	return nil
}

func decodeProperties(m *broker.Message, properties codec.Value) error {
	count := properties.Len() / 2
	if count > maxProperties {
		return refuse(codec.ResourceLimitExceeded, "a message can have %d application properties", maxProperties)
	}
	if count > 0 {
		m.Headers = make([]broker.Header, 0, count)
		m.Types = make([]broker.PropertyType, 0, count)
	}
	for k, v := range properties.Entries() {
		key := k.Text()
		switch {
		case !k.IsText():
			return refuse(codec.DecodeError, "the keys of application properties must be strings")
		case destinations.IsUserHeader(key): // stripping it would change the immutable bare message
			return refuse(codec.NotAllowed, "the property %s is reserved for the node", destinations.UserHeader)
		case key == lastValue || key == "_AMQ_LVQ_NAME":
			m.LastValue, _ = v.Format()
		}
		if v.IsText() { // avoids an interface allocation for the most common type
			m.Headers = append(m.Headers, broker.Header{Key: key, Value: v.Text()})
			m.Types = append(m.Types, broker.StringProperty)
		} else if value := v.Scalar(); value != nil {
			m.AddProperty(key, value)
		}
	}
	return nil
}

func decodeBody(m *broker.Message, parsed *codec.Message) {
	switch body := parsed.Body; {
	case parsed.BodyType == codec.TypeData && parsed.BodyCount > 1:
		for part := range parsed.Bodies() {
			m.Body = append(m.Body, part.Bytes()...)
		}
	case parsed.BodyCount <= 1 && (body.IsNull() || body.IsText() || body.Kind() == codec.Binary):
		m.Body = body.Bytes()
		m.Text = body.IsText()
		m.BodyInAMQP = true
	default:
		if text, ok := bodyAsJSON(parsed); ok {
			m.Body = text
			m.Text = true
			m.ContentType = "application/json"
		} else {
			m.Body = parsed.Bare
			m.BodyInAMQP = true
			m.ContentType = opaqueType
		}
	}
}

// bodyAsJSON converts an amqp-value, or joins amqp-sequence sections into one array.
func bodyAsJSON(parsed *codec.Message) (b []byte, ok bool) {
	limit := min(8*len(parsed.Bare)+2048, maxJSON) // an array of constants can be far larger as text
	if parsed.BodyCount == 1 {
		return codec.AppendJSON(nil, parsed.Body, limit)
	}
	b = []byte{'['}
	for part := range parsed.Bodies() {
		for element := range part.Elements() {
			if len(b) > 1 {
				b = append(b, ',')
			}
			if b, ok = codec.AppendJSON(b, element, limit); !ok {
				return nil, false
			}
		}
	}
	return append(b, ']'), true
}
