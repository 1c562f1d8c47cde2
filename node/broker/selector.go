package broker

import (
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/node/internal/selector"
)

// ErrSelector is wrapped by every error of ParseSelector.
var ErrSelector = selector.ErrInvalid

// A Selector is a condition on a message's properties, in JMS syntax. A nil Selector matches every message.
type Selector struct {
	text   string
	parsed *selector.Selector
}

// ParseSelector parses a selector. Blank text gives nil.
func ParseSelector(text string) (*Selector, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	text = strings.Clone(text) // the selector must not keep the client's frame in memory
	parsed, err := selector.Parse(text)
	if err != nil {
		return nil, err
	}
	return &Selector{text, parsed}, nil
}

// String returns the text that was parsed.
func (s *Selector) String() string {
	if s == nil {
		return ""
	}
	return s.text
}

// Matches reports whether the condition is true for a message.
func (s *Selector) Matches(m *Message) bool { return s == nil || s.parsed.Matches(messageSource{m}) }

// Size estimates the selector's memory in bytes.
func (s *Selector) Size() int {
	if s == nil {
		return 0
	}
	return s.parsed.Size()
}

// wants reports whether a waiting message passes a consumer's selector and no-local option.
func (o *ConsumerOptions) wants(d *Delivery) bool {
	if o.NoLocal && o.Origin != "" && o.Origin == d.Message.Origin {
		return false
	}
	return o.Selector == nil || o.Selector.parsed.Matches(deliverySource{d})
}

// deliverySource gives a selector the fields of a waiting message.
type deliverySource struct{ *Delivery }

func (d deliverySource) Lookup(name string) selector.Value {
	if name == "JMSXDeliveryCount" {
		return selector.Int(int64(d.Attempt) + 1)
	}
	return messageSource{d.Message}.Lookup(name)
}

// messageSource gives a selector the fields of a message.
type messageSource struct{ *Message }

func (m messageSource) Lookup(name string) selector.Value {
	switch name {
	case "JMSMessageID":
		return stringOrNull(m.ID)
	case "JMSCorrelationID":
		return stringOrNull(m.CorrelationID)
	case "JMSType":
		return stringOrNull(m.Type)
	case "JMSXGroupID":
		return stringOrNull(m.Group)
	case "JMSXUserID":
		return stringOrNull(m.User)
	case "JMSXDeliveryCount":
		return selector.Int(1)
	case "JMSPriority":
		return selector.Int(int64(m.Priority()))
	case "JMSTimestamp":
		return selector.Int(m.Timestamp)
	case "JMSDeliveryTime":
		return selector.Int(max(m.DeliverAt, m.Timestamp))
	case "JMSExpiration":
		return selector.Int(max(m.Expires.UnixMilli(), 0))
	case "JMSDeliveryMode":
		if m.Durable {
			return selector.String("PERSISTENT")
		}
		return selector.String("NON_PERSISTENT")
	}
	for i := range m.Headers {
		if m.Headers[i].Key == name {
			return operand(m.PropertyType(i), m.Headers[i].Value)
		}
	}
	return selector.Value{}
}

func stringOrNull(s string) selector.Value {
	if s == "" {
		return selector.Value{}
	}
	return selector.String(s)
}

// operand converts a property to a selector value without allocating. The text was validated when its type was set.
func operand(t PropertyType, text string) selector.Value {
	switch t {
	case Untyped:
		return selector.Untyped(text)
	case StringProperty:
		return selector.String(text)
	case BooleanProperty:
		return selector.Bool(text == "true")
	case FloatProperty:
		f, _ := strconv.ParseFloat(text, 32)
		return selector.Float(float32(f))
	case DoubleProperty:
		f, _ := strconv.ParseFloat(text, 64)
		return selector.Double(f)
	}
	n, _ := strconv.ParseInt(text, 10, 64)
	return selector.Int(n)
}
