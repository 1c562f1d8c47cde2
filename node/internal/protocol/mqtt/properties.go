package mqtt

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/mochi-mqtt/server/v2/packets"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/internal/protocol/dedupheader"
	"github.com/hyroute/hyroute/node/internal/protocol/typelist"
)

// User properties that the node acts on. The prefix keeps them apart from an application's own.
const (
	priorityProperty = "hyroute-priority"
	delayProperty    = "hyroute-delay"
	typesProperty    = "hyroute-property-types"
	selectorProperty = "hyroute-selector"
)

func userProperty(all []packets.UserProperty, key string) string {
	for _, u := range all {
		if u.Key == key {
			return u.Val
		}
	}
	return ""
}

func badProperty(key string, cause any) error {
	return fmt.Errorf("%w: %s: %v", packets.ErrImplementationSpecificError, key, cause)
}

// readUserProperties sets a message's headers, their types, its priority and its delay.
func readUserProperties(all []packets.UserProperty, m *broker.Message) error {
	for _, u := range all {
		if dedupheader.Is(u.Key) {
			return fmt.Errorf("%w: %v", packets.ErrImplementationSpecificError, dedupheader.Refusal(u.Key))
		}
		if u.Key != priorityProperty && u.Key != delayProperty && u.Key != typesProperty &&
			!destinations.IsUserHeader(u.Key) {
			m.Headers = append(m.Headers, broker.Header{Key: strings.Clone(u.Key), Value: strings.Clone(u.Val)})
		}
	}
	if text := userProperty(all, priorityProperty); text != "" {
		n, err := strconv.Atoi(text)
		m.SetPriority(n)
		if err != nil || m.Priority() != n {
			return badProperty(priorityProperty, fmt.Sprintf("expected 0 to %d, got %.40q", broker.MaxPriority, text))
		}
	}
	if text := userProperty(all, delayProperty); text != "" {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return badProperty(delayProperty, fmt.Sprintf("expected a number of milliseconds, got %.40q", text))
		}
		m.DeliverAt = broker.DeliveryTime(n)
	}
	if err := typelist.Apply(m, userProperty(all, typesProperty)); err != nil {
		return badProperty(typesProperty, err)
	}
	return nil
}

// appendNodeProperties appends the user properties that carry a message's priority and property types.
func appendNodeProperties(all []packets.UserProperty, m *broker.Message) []packets.UserProperty {
	if m.Priority() != broker.DefaultPriority {
		all = append(all, packets.UserProperty{Key: priorityProperty, Val: strconv.Itoa(m.Priority())})
	}
	if types := typelist.Of(m); types != "" && sendable(types) {
		all = append(all, packets.UserProperty{Key: typesProperty, Val: types})
	}
	return all
}

// readSelector returns the selector for all filters of a SUBSCRIBE, if it has one.
func readSelector(p *packets.Packet) (*broker.Selector, error) {
	s, err := broker.ParseSelector(userProperty(p.Properties.User, selectorProperty))
	if err != nil {
		return nil, badProperty(selectorProperty, err)
	}
	return s, nil
}
