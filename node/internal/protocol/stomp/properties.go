package stomp

import (
	"cmp"
	"github.com/hyroute/hyroute/internal/stompheader"
	"slices"
	"strconv"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/typelist"
)

const (
	typesHeader = "property-types"
	// idHeader carries the sender's message ID. STOMP's own message-id identifies a delivery, for use in ACK.
	idHeader = "JMSMessageID"
)

// readProperties applies the headers of a SEND that have a counterpart in JMS. They also stay application headers.
func (s *Server) readProperties(f *Frame, m *broker.Message) error {
	for _, h := range m.Headers {
		apply := propertyHeaders[h.Key]
		if apply == nil || h.Value == "" || f.Value(h.Key) != h.Value || s.Resolver.IgnoresHeader(h.Key) {
			continue
		}
		if !apply(m, h.Value) {
			return faultf("MALFORMED", "%s must be a whole number, got %.40q", h.Key, h.Value)
		}
	}
	if err := typelist.Apply(m, f.Value(typesHeader)); err != nil {
		return faultf("MALFORMED", "%s: %v", typesHeader, err)
	}
	return nil
}

// A setter applies a header's value, and reports whether it is valid.
type setter func(m *broker.Message, value string) bool

var propertyHeaders = map[string]setter{
	"priority":            lenient(setPriority),
	"JMSPriority":         lenient(setPriority),
	"x-delay":             setDelay,
	"AMQ_SCHEDULED_DELAY": setDelay,
	"AMQ_SCHEDULED_TIME":  setDeliveryTime,
	"_AMQ_SCHED_DELIVERY": setDeliveryTime,
	"timestamp":           lenient(numeric(func(m *broker.Message, n int64) { m.Timestamp = min(max(n, 0), 1<<53-1) })),
	"type":                setType,
	"JMSType":             setType,
	idHeader:              func(m *broker.Message, v string) bool { m.ID = v; return true },
	"persistent":          func(m *broker.Message, v string) bool { m.Durable = strings.EqualFold(v, "true"); return true },
}

var (
	setPriority     = numeric(func(m *broker.Message, n int64) { m.SetPriority(int(min(n, broker.MaxPriority))) })
	setDelay        = numeric(func(m *broker.Message, n int64) { m.DeliverAt = max(m.DeliverAt, broker.DeliveryTime(n)) })
	setDeliveryTime = numeric(func(m *broker.Message, n int64) { m.DeliverAt = max(m.DeliverAt, n) })
)

func setType(m *broker.Message, value string) bool {
	m.Type = cmp.Or(m.Type, value)
	return true
}

func numeric(set func(*broker.Message, int64)) setter {
	return func(m *broker.Message, value string) bool {
		n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		if err == nil {
			set(m, n)
		}
		return err == nil
	}
}

// lenient makes a setter ignore invalid values. It is for headers with common names, where a value such as
// priority:high belongs to the application.
func lenient(set setter) setter {
	return func(m *broker.Message, value string) bool {
		set(m, value)
		return true
	}
}

// appendProperties writes those properties of a MESSAGE whose names are not taken by application headers.
func appendProperties(b []byte, v stompheader.Version, m *broker.Message) []byte {
	add := func(key, value string) {
		if value != "" && !slices.ContainsFunc(m.Headers, func(h broker.Header) bool { return h.Key == key }) {
			b = appendHeader(b, v, key, value)
		}
	}
	add(idHeader, m.ID)
	add("type", m.Type)
	add(typesHeader, typelist.Of(m))
	if m.Priority() != broker.DefaultPriority {
		add("priority", strconv.Itoa(m.Priority()))
	}
	if m.Timestamp != 0 {
		add("timestamp", strconv.FormatInt(m.Timestamp, 10))
	}
	if m.Durable {
		add("persistent", "true")
	}
	return b
}
