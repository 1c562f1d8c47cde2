package rooms

import (
	"github.com/hyroute/hyroute/internal/roomwire"
	"github.com/hyroute/hyroute/runtime/message"
)

// The messages of Yjs providers that cannot change a document (docs/internals/yjs-protocol.md).
const (
	yjsPull      = 0 // protocol(1)
	yjsAwareness = 4
)

// readOnlyPart returns the messages of a read-only member's batch that may be delivered. These are only the messages
// that a Yjs provider needs to read a document.
func readOnlyPart(r *room, b *roomwire.Batch) (body []byte) {
	if !roomwire.IsDocument(r.name) {
		return nil
	}
	for rest := b.Body; len(rest) > 0; {
		form, value, next := roomwire.NextMessage(rest)
		rest = next
		if form != message.Bytes || len(value) < 2 {
			continue
		}
		if value[0] == yjsPull || value[0] == yjsAwareness {
			body = roomwire.AppendMessage(body, form, value)
		}
	}
	return body
}
