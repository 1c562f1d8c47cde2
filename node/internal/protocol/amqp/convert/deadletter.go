package convert

import (
	"slices"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/internal/protocol/amqp/codec"
)

// expiryField is the index of absolute-expiry-time in the properties section.
const expiryField = 8

// failureKeys are the headers in which the node describes a dead letter's last failure.
var failureKeys = []string{broker.OriginalAddress, broker.OriginalQueue, broker.DeadLetterReason}

// appendRevised appends new versions of the leading sections of a bare message that dead-lettering has made outdated,
// and returns the rest unchanged. A dead letter or a requeued message has no expiry, so the old expiry is removed;
// clients such as Qpid JMS hide a message whose expiry has passed. JMS cannot read annotations, so a dead letter's
// failure headers also become application properties.
func appendRevised(b []byte, m *broker.Message, bare []byte) (head, rest []byte) {
	properties, rest := cutSection(bare, codec.TypeProperties)
	stale := m.Expires.IsZero() && hasExpiry(properties)
	dead := m.Header(broker.OriginalAddress) != ""
	if !stale && !dead {
		return b, bare
	}
	if stale {
		var p codec.Properties
		_ = codec.Decode(properties, &p) // Parse has checked it
		p.ExpiryTime = 0
		b = codec.Append(b, &p)
	} else {
		b = append(b, bare[:len(bare)-len(rest)]...)
	}
	application, after := cutSection(rest, codec.TypeApplicationProperties)
	_, sent := application.Described()
	s := beginMap(b, codec.TypeApplicationProperties, codec.String)
	revised := false
	outdated := func(key string) bool { return dead && string(sent.Get(key).Bytes()) != m.Header(key) }
	for key, value := range sent.Entries() {
		if name := string(key.Bytes()); slices.Contains(failureKeys, name) && outdated(name) {
			revised = true
		} else {
			s.copy(key, value)
		}
	}
	for _, key := range failureKeys {
		if value := m.Header(key); value != "" && outdated(key) {
			s.add(key, value)
			revised = true
		}
	}
	if !revised { // keep the sender's encoding
		return s.b[:s.section], rest
	}
	return s.end(), after
}

// cutSection splits off the first section if it has the descriptor d. sections must have been validated.
func cutSection(sections []byte, d codec.Descriptor) (section codec.Value, rest []byte) {
	if len(sections) > 0 {
		if first := codec.Trusted(sections); first.Descriptor() == d {
			return first, sections[first.Size():]
		}
	}
	return codec.Value{}, sections
}

func hasExpiry(properties codec.Value) bool {
	if _, fields := properties.Described(); fields.Len() > expiryField {
		i := 0
		for field := range fields.Elements() {
			i++
			if i > expiryField {
				return field.Int() > 0
			}
		}
	}
	return false
}
