package oversize

import (
	"fmt"

	"github.com/hyroute/hyroute/node/broker"
)

// OmittedHeader marks a placeholder, and says why the message was left out.
const OmittedHeader = "hyroute-omitted"

// Headers is the reason for a message whose headers the memory budget has no room to encode.
const Headers = "too-large: limits.memory has no room to encode its headers"

// longest is the maximum length of the ID and of each header value that a placeholder copies from the message.
const longest = 4 * broker.MaxReason

// Reason returns the text which says that a message exceeds the named limit.
func Reason(size int, name string, limit int) string {
	return fmt.Sprintf("too-large: %d bytes exceed %s of %d", size, name, limit)
}

// Placeholder returns a small message to show in place of m. It keeps the fields that identify m and, for a dead
// letter, its origin and reason.
func Placeholder(m *broker.Message, reason string) *broker.Message {
	p := &broker.Message{To: m.To, User: m.User, ID: m.ID[:min(len(m.ID), longest)], Timestamp: m.Timestamp}
	p.Headers = []broker.Header{{Key: OmittedHeader, Value: reason}}
	for _, key := range [...]string{broker.OriginalAddress, broker.OriginalQueue, broker.DeadLetterReason} {
		if value := m.Header(key); value != "" && len(value) <= longest {
			p.Headers = append(p.Headers, broker.Header{Key: key, Value: value})
		}
	}
	return p
}
